import type { VNode } from 'preact';
import { hasCode } from '../api/http.ts';
import { s3 } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { checksumHeaders } from '../api/checksum.ts';
import { element, formatXml, parseXml, type Xml } from '../api/xml.ts';

/** The form would be too slow with more rules. */
const maxFormItems = 100;

export interface Target {
  readonly session: Session;
  readonly bucket: string;
}

export interface FormProps<Value> {
  readonly target: Target;
  readonly value: Value;
  readonly onInput: (value: Value) => void;
}

export interface Change {
  readonly target: Target;
  readonly before: string;
  readonly after: string;
  readonly onConfirmed: () => void;
  readonly onClose: () => void;
}

/** Description of a setting, which `Editor` shows. Its state is the text of its document, `blank` while it isn't set. */
export interface Setting {
  readonly title: string;
  readonly hint: string;
  /** Rights to read and to change it. */
  readonly rights: readonly [read: string, write: string];
  /** Format of the document beside the form. Without it, the form shows the document itself. */
  readonly format?: 'XML' | 'JSON';
  /** Shown instead of the form if the bucket is paired, because the pair then owns the setting. */
  readonly whenPaired?: string;
  /** What the owner can still do then. */
  readonly PairedForm?: (props: { readonly onSave: (text: string) => Promise<unknown> }) => VNode;
  readonly blank: string;
  /** Whether a setting can be made blank again. */
  readonly isRemovable: boolean;
  readonly load: (target: Target) => Promise<string>;
  readonly save: (target: Target, text: string) => Promise<unknown>;
  /** Says in one line how the setting is. */
  readonly summary: (text: string) => string;
  /** @throws Error if the form can't show this text */
  readonly form: (props: FormProps<string>) => VNode;
  /**
   * Returns a dialog if the change must be confirmed.
   * @throws Error if the change can't be made
   */
  readonly review?: (change: Change) => VNode | undefined;
}

interface XmlDescription extends Pick<
  Setting,
  'title' | 'hint' | 'rights' | 'review' | 'whenPaired' | 'PairedForm'
> {
  readonly subresource: string;
  readonly root: string;
  /** Error code of a bucket without the setting, if S3 doesn't answer with an empty document. */
  readonly absent?: string;
  /** Request that makes the setting blank, if one does. */
  readonly removal?: 'DELETE' | 'PUT';
  /** Further headers of the request that saves it. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly summary: (root: Xml) => string;
  readonly Fields: (props: FormProps<Xml>) => VNode;
}

/** Describes a setting that S3 reads and replaces as one XML document. */
export function xmlSetting({
  subresource,
  root,
  absent,
  removal,
  headers,
  Fields,
  ...rest
}: XmlDescription): Setting {
  const query = { [subresource]: '' };
  const blank = formatXml(element(root));
  return {
    ...rest,
    format: 'XML',
    blank,
    isRemovable: removal !== undefined,
    async load({ session, bucket }) {
      try {
        return formatXml(parseXml((await s3(session, { bucket, query })).responseText));
      } catch (error) {
        if (absent !== undefined && hasCode(error, absent)) return blank;
        throw error;
      }
    },
    save({ session, bucket }, body) {
      if (removal === 'DELETE' && formatXml(parseXml(body)) === blank)
        return s3(session, { bucket, query, method: 'DELETE' });
      return s3(session, {
        bucket,
        query,
        method: 'PUT',
        body,
        headers: { ...headers, ...checksumHeaders(body) },
      });
    },
    summary: (text) => rest.summary(parseXml(text)),
    form({ target, value, onInput }) {
      const tree = parseXml(value);
      if (tree.name !== root) throw new Error(`The document must be a <${root}>.`);
      if (tree.children.length > maxFormItems)
        throw new Error(`The form shows at most ${maxFormItems} rules.`);
      return <Fields target={target} value={tree} onInput={(next) => onInput(formatXml(next))} />;
    },
  };
}
