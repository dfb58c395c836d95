import { z } from 'zod';

function isCollectorUrl(text: string): boolean {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) && url.username === '' && url.password === '';
}

/** Schema of `[tracing]`. */
export const tracingSchema = z
  .strictObject({
    endpoint: z
      .string()
      .refine(
        (text) => text === '' || isCollectorUrl(text),
        'expected a URL such as "http://localhost:4318", without user and password (see authorization)',
      )
      .default('')
      .describe('Receiver of OTLP over HTTP; empty is off'),
    sample_ratio: z.number().min(0).max(1).default(0.01).describe('Share of S3 requests that are traced'),
    authorization: z
      .string()
      .regex(/^[ -~]+$/, 'expected the value of a header, such as "Bearer TOKEN"')
      .optional()
      .describe('Value of the Authorization header'),
  })
  .prefault({});
