/** Reads the file of an import as numbered lines, in batches that fit into a request. */
import { consoleLimits } from '../../../limits.ts'
import { linesOf } from '../../lib/lines.ts'

export interface Line {
  readonly number: number
  readonly text: string
}

const BATCH_LINES_MAX = 5_000
/** A character takes at most six bytes in a request. */
const BATCH_CHARACTERS_MAX = 1_000_000
/** Leaves room for the other fields of a request. */
const LINE_BYTES_MAX = consoleLimits.bodyBytesMax - 64 * 1024
/** Windows PowerShell writes UTF-16, with a byte order mark. */
const MARKED_ENCODINGS: Readonly<Record<string, string>> = { '255,254': 'utf-16le', '254,255': 'utf-16be' }

async function* textsOf(file: Blob, fatal: boolean): AsyncGenerator<string> {
  const mark = new Uint8Array(await file.slice(0, 2).arrayBuffer()).join()
  const decoder = new TextDecoderStream(MARKED_ENCODINGS[mark] ?? 'utf-8', { fatal })
  yield* linesOf(file.stream().pipeThrough(decoder).pipeThrough(new TextEncoderStream()))
}

/** A decoder rejects a whole chunk, so the line is found by reading the file again. */
async function explainUnreadable(file: Blob): Promise<Error> {
  let number = 0
  for await (const text of textsOf(file, false)) {
    number++
    if (text.includes('\ufffd')) return new Error(`Line ${number}: it is not UTF-8. Save the file as UTF-8`)
  }
  return new Error('The file could not be read. Choose it again')
}

/** Leaves out blank lines. */
export async function* linesOfFile(file: Blob): AsyncGenerator<Line> {
  let number = 0
  try {
    for await (const line of textsOf(file, true)) {
      number++
      // An editor may change the line ends while the user repairs a line.
      const text = line.trim()
      if (text !== '') yield { number, text }
    }
  } catch {
    throw await explainUnreadable(file).catch(() => new Error('The file could not be read. Choose it again'))
  }
}

export async function* batchesOf(
  lines: AsyncIterable<Line>,
  isWanted: (line: Line) => boolean,
): AsyncGenerator<Line[]> {
  let batch: Line[] = []
  let characters = 0
  for await (const line of lines) {
    if (!isWanted(line)) continue
    const { length } = line.text
    if (length > BATCH_CHARACTERS_MAX && new Blob([JSON.stringify(line.text)]).size > LINE_BYTES_MAX)
      throw new Error(
        `Line ${line.number}: it does not fit into a request of 8 MiB. Use sluice produce for this file`,
      )

    if (
      batch.length === BATCH_LINES_MAX ||
      (batch.length > 0 && characters + length > BATCH_CHARACTERS_MAX)
    ) {
      yield batch
      batch = []
      characters = 0
    }
    batch.push(line)
    characters += length
  }
  if (batch.length > 0) yield batch
}
