/**
 * `sluice log dump PATH…`: prints the batches or records of segment files, without a broker.
 *
 * It never modifies a file. For a corrupt file it prints the valid prefix and reports where that ends.
 */
import type { Command } from 'commander'
import { headersJson, keyAndValueJson } from '../../formats/record-json.ts'
import { BATCH_HEADER_BYTES, batchSizeBytes, CONTROL_BIT } from '../../protocol/records/batch.ts'
import { type ReadBatch, readRecordSet } from '../../protocol/records/record-set.ts'
import { limits } from '../../runtime/limits.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, fail, readSource } from '../context.ts'
import { outputOption } from '../grammar/flags.ts'
import { type OutputFormat, printPages, type Row, sizeText } from '../output.ts'
import { withProgress } from '../progress.ts'
import { printable } from '../records/bytes.ts'
import { internalDecoderOf } from './internal-records.ts'
import { addLogDirsCommand } from './log-dirs.ts'

interface DumpFlags {
  readonly records?: boolean
  readonly output: OutputFormat
}

function batchRow(path: string, position: number, batch: ReadBatch): Row {
  if (batch.magic !== 2) return { file: path, position, magic: batch.magic, sizeBytes: batch.sizeBytes }
  const { header } = batch
  return {
    file: path,
    position,
    baseOffset: Number(header.baseOffset),
    lastOffset: Number(header.baseOffset) + header.lastOffsetDelta,
    count: batch.records?.length ?? null,
    leaderEpoch: header.partitionLeaderEpoch,
    producerId: Number(header.producerId),
    producerEpoch: header.producerEpoch,
    baseSequence: header.baseSequence,
    maxTimestamp: Number(header.maxTimestamp),
    sizeBytes: batch.sizeBytes,
    valid: batch.records !== null,
  }
}

const BATCH_COLUMNS = [
  'file',
  'position',
  'baseOffset',
  'lastOffset',
  'count',
  'leaderEpoch',
  'producerId',
  'baseSequence',
  'maxTimestamp',
  'sizeBytes',
  'valid',
]
const RECORD_COLUMNS = ['offset', 'timestamp', 'key', 'value', 'headers']

const PAGE_ROWS = 1_000
const PAGE_BYTES = 4 * 1_024 * 1_024

function recordRows(
  batch: ReadBatch,
  decode: ReturnType<typeof internalDecoderOf>,
  format: OutputFormat,
): Row[] {
  const isControl = batch.magic === 2 && (batch.header.attributes & CONTROL_BIT) !== 0
  return (batch.records ?? []).map((record, index) => {
    const list = (batch.magic === 2 ? batch.records?.[index]?.headers : undefined) ?? []
    const headers = list.map(({ key, value }) => `${key}=${value === null ? '' : printable(value)}`).join(',')
    const position = { offset: Number(record.offset), timestamp: Number(record.timestamp) }
    const decoded = decode(record, isControl)
    if (format !== 'table')
      return {
        ...position,
        ...keyAndValueJson(record),
        headers,
        headerList: headersJson(list),
        ...(decoded && { decoded }),
      }
    if (decoded === null)
      return {
        ...position,
        key: record.key && printable(record.key),
        value: record.value && printable(record.value),
        headers,
      }
    const key = decoded.key === undefined ? decoded.type : `${decoded.type} ${JSON.stringify(decoded.key)}`
    return { ...position, key, value: decoded.value === null ? null : JSON.stringify(decoded.value), headers }
  })
}

/** Splits the stream into batches, without reading the whole file first. */
export async function* batchesOf(
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<{ position: number; bytes: Buffer; isComplete: boolean }> {
  let rest: Buffer = Buffer.alloc(0)
  let position = 0
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    while (rest.length >= BATCH_HEADER_BYTES) {
      const sizeBytes = batchSizeBytes(rest, 0)
      if (sizeBytes < BATCH_HEADER_BYTES || sizeBytes > limits.frameSizeBytesMax) {
        yield { position, bytes: rest, isComplete: false }
        return
      }
      if (rest.length < sizeBytes) break
      yield { position, bytes: rest.subarray(0, sizeBytes), isComplete: true }
      rest = rest.subarray(sizeBytes)
      position += sizeBytes
    }
  }
  if (rest.length > 0) yield { position, bytes: rest, isComplete: false }
}

/** A partition's directory stands for its segments, in offset order. */
function filesOf(terminal: Terminal, path: string): string[] {
  const names = terminal.listDirectory?.(path) ?? null
  if (names === null) return [path]
  const segments = names.filter((name) => /^\d+\.log$/.test(name)).sort()
  if (segments.length === 0)
    throw new Error(`${path} has no segments; name the directory of a partition, such as orders-0`)
  return segments.map((name) => `${path.replace(/\/+$/, '')}/${name}`)
}

/** Reports a file that is unreadable or corrupt, and yields the rows that it can. */
async function* pagesOf(
  terminal: Terminal,
  path: string,
  flags: DumpFlags,
  onRead: (sizeBytes: number) => void,
): AsyncGenerator<Row[]> {
  const decode = internalDecoderOf(/^(\w:)?[\\/]/.test(path) ? path : `${terminal.workingDirectory}/${path}`)
  let page: Row[] = []
  let pageBytes = 0
  try {
    for await (const { position, bytes, isComplete } of batchesOf(readSource(terminal, path))) {
      const read = isComplete ? readRecordSet(bytes, limits.decompressedBatchBytesMax) : null
      const [batch] = read?.ok === true ? read.value.batches : []
      if (batch === undefined) throw new Error(`${path}: incomplete or corrupt batch at byte ${position}`)
      if (batch.records === null) fail(terminal, `${path}: wrong checksum in the batch at byte ${position}`)
      for (const row of flags.records
        ? recordRows(batch, decode, flags.output)
        : [batchRow(path, position, batch)])
        page.push(row)
      onRead(bytes.length)
      pageBytes += bytes.length
      if (page.length < PAGE_ROWS && pageBytes < PAGE_BYTES) continue
      yield page
      page = []
      pageBytes = 0
    }
  } catch (error) {
    fail(terminal, error)
  }
  yield page
}

async function dump(context: CliContext, paths: readonly string[], flags: DumpFlags): Promise<void> {
  const { terminal } = context
  const files = paths.flatMap((path) => filesOf(terminal, path))
  let readBytes = 0
  async function* pages(): AsyncGenerator<Row[]> {
    for (const file of files) yield* pagesOf(terminal, file, flags, (sizeBytes) => (readBytes += sizeBytes))
  }
  await withProgress(
    context,
    () => (terminal.outputIsFile ? `${sizeText(readBytes)} read` : null),
    () => printPages(terminal, flags.output, pages(), flags.records ? RECORD_COLUMNS : BATCH_COLUMNS),
  )
}

export function addLogCommands(program: Command, context: CliContext): void {
  const log = program.command('log').description('inspect segment files and log directories')
  addLogDirsCommand(log, context)
  log
    .command('dump <path...>')
    .description("print the batches of .log and .checkpoint files, or of a partition's directory")
    .option('-r, --records', 'print records instead of batches, and decode those of internal topics')
    .addOption(outputOption())
    .action((paths: string[], flags: DumpFlags) => dump(context, paths, flags))
}
