import { z } from 'zod';
import { outcome, text, type Routes } from '../http/route.ts';

/** A backup has all users, and the content of the small objects of all accounts. */
const grants = ['s3:ListBucket', 's3:GetObject'];

/** Backups of the metadata. These routes take only an administrator's key of the config. */
export const backups = {
  'POST /metadata/backup': {
    id: 'backUpMetadata',
    summary: 'Streams all metadata of one moment. It needs an administrator key of the config.',
    grants,
    otherAnswers: {
      200: {
        description: "The backup. It is whole only if 's3d admin db verify' says so.",
        content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
      },
    },
  },
  'POST /metadata/backup/record': {
    id: 'recordMetadataBackup',
    summary: 'Records a verified backup, so that deleted content is kept for it instead of the one before.',
    grants,
    body: z
      .strictObject({ cluster: text, index: z.int().min(0), last_write: z.iso.datetime() })
      .describe("The fields that 's3d admin db verify -json' prints."),
    answer: outcome,
  },
} satisfies Routes;
