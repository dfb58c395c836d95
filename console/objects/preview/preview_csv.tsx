import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { counted } from '../../ui/format.ts';
import { Name } from '../../ui/parts.tsx';
import { decodeTable, maxColumns, parseTable } from './preview_table.ts';

/** Shows the start of a CSV or TSV file as a table, or `fallback` if it holds none. */
export function CsvPreview(props: {
  readonly bytes: Uint8Array;
  readonly isCut: boolean;
  readonly isTsv: boolean;
  readonly fallback: VNode;
}): VNode {
  const text = useMemo(() => decodeTable(props.bytes), [props.bytes]);
  const table = useMemo(() => parseTable(text, props), [text]);
  const [header, ...rows] = table.rows;
  if (header === undefined || text.includes('\0')) return props.fallback;
  const notes = [
    table.hasMoreRows && `The preview ends after ${counted(table.rows.length, 'row')}.`,
    table.hasMoreColumns && `Only the first ${maxColumns} columns are shown.`,
    table.hasBadQuotes && 'A quotation mark is misplaced, so some cells may have run together.',
  ].filter((note) => note !== false);
  return (
    <>
      <div class="preview sheet" role="group" aria-label="Preview" tabIndex={0}>
        <table>
          <thead>
            <tr>
              {header.map((cell) =>
                cell === '' ? (
                  <td />
                ) : (
                  <th>
                    <Cell text={cell} />
                  </th>
                ),
              )}
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <tr>
                {row.map((cell) => (
                  <td>
                    <Cell text={cell} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {notes.length > 0 && <small>{notes.join(' ')}</small>}
    </>
  );
}

function Cell({ text }: { readonly text: string }): VNode {
  return (
    <>
      {text.split('\n').map((line) => (
        <div>
          <Name text={line} />
        </div>
      ))}
    </>
  );
}
