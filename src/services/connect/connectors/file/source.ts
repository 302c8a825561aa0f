/** Follows a file like `tail -F`, and produces each line as a record. */

import { readdir, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { standardEncodingName } from '../../../../formats/text-layout.ts'
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import {
  type ConfigOf,
  defineConfig,
  defineSource,
  key,
  type SourceOffset,
  type SourcePartition,
  type SourceRecord,
  type SourceTask,
  type SourceTaskContext,
  schemas,
} from '../../api/index.ts'
import { LineReader } from './line-reader.ts'
import { checkPath } from './paths.ts'

const IDLE_MS = 100
/** A writer keeps appending to a renamed file until it is told to reopen its log. */
const ROTATION_GRACE_MS = 1_000
const COMPRESSED = /\.(gz|bz2|xz|zst|zip|lz4)$/
const STRING = schemas.string()

const definition = defineConfig({
  file: key.string({ doc: 'The file to follow. It need not exist yet.', importance: 'HIGH' }),
  topic: key.string({
    doc: 'The topic to produce to.',
    importance: 'HIGH',
    check: (topic) => (/^[\w.-]{1,249}$/.test(topic) ? undefined : 'expected the name of one topic'),
  }),
  'file.encoding': key.string({
    doc: 'The character set, such as windows-1252. auto is UTF-8, or UTF-16 with a byte order mark.',
    default: 'auto',
    check: (name) =>
      name === 'auto' || standardEncodingName(name) !== null
        ? undefined
        : 'expected auto, or an encoding such as utf-16le or windows-1252',
  }),
  'batch.size': key.int({ doc: 'The most lines in one poll.', default: 2000, min: 1, importance: 'LOW' }),
})

interface LineRecord extends SourceRecord {
  readonly path: string
  readonly start: number
}

/** The files such as `app.log.1` beside `app.log`, oldest first. */
async function rotatedFiles(path: string): Promise<{ path: string; modifiedMs: number }[]> {
  const name = basename(path)
  // The directory need not exist yet, and a rotation can remove a file at any time.
  const names = await readdir(dirname(path)).catch(() => [])
  const files: { path: string; modifiedMs: number }[] = []
  for (const other of names) {
    if (!other.startsWith(name) || !/^[._-]\d/.test(other.slice(name.length))) continue
    const stats = await stat(join(dirname(path), other)).catch(() => null)
    if (stats?.isFile()) files.push({ path: join(dirname(path), other), modifiedMs: stats.mtimeMs })
  }
  return files.sort((a, b) => a.modifiedMs - b.modifiedMs)
}

/** Finds the file that continues at `offset`. Several may fit if only their common header has been read, so the inode goes first. */
async function resumeIn(files: readonly LineReader[], offset: SourceOffset): Promise<LineReader | undefined> {
  const own = files.filter(({ inode }) => inode === offset.inode)
  // A file that was complete before the offset's file was last written is its predecessor.
  const others = files.filter((file) => file.modifiedMs >= Number(offset.modifiedMs ?? 0)).reverse()
  for (const file of new Set([...own, ...others, ...files.slice(-1)]))
    if (await file.resume(offset)) return file
  return undefined
}

/** The index of the first file that was written after one that is gone, or else of the current file. */
function firstAfter(rotated: readonly LineReader[], modifiedMs: number): number {
  return rotated.filter((file) => file.modifiedMs <= modifiedMs).length
}

async function keepFrom(files: readonly LineReader[], start: number): Promise<LineReader[]> {
  await Promise.all(files.slice(0, start).map((file) => file.close()))
  return files.slice(start)
}

class FileSourceTask implements SourceTask {
  readonly #config: ConfigOf<typeof definition>
  readonly #context: SourceTaskContext
  readonly #partition: SourcePartition
  /** The file being read, and then those that replaced it. They are open, so further renames do not matter. */
  #readers: LineReader[] = []
  #isHalted = false

  constructor(config: ConfigOf<typeof definition>, context: SourceTaskContext) {
    this.#config = config
    this.#context = context
    this.#partition = { filename: config.file }
  }

  async start(): Promise<this> {
    const offset = await this.#context.readOffset(this.#partition)
    if (offset === null) this.#readers = await this.#open(this.#config.file)
    else if (!(await this.#openAt(offset)))
      this.#reportLoss(
        `The file that was read up to byte ${offset.position} is gone, with any lines after that`,
      )
    return this
  }

  async poll(): Promise<SourceRecord[]> {
    const { topic, 'batch.size': batchSize } = this.#config
    const [reader, successor] = this.#readers
    const lines = this.#isHalted ? [] : ((await reader?.read(batchSize, successor !== undefined)) ?? [])
    if (reader === undefined || lines.length === 0) {
      await (this.#isHalted ? this.#wait(IDLE_MS) : this.#onEndOfFile())
      return []
    }

    const { path } = reader
    const sourcePartition = this.#partition
    return lines.map(({ start, value, error }, index): LineRecord => {
      const sourceOffset = index === lines.length - 1 ? reader.offset : undefined
      return { topic, value, valueSchema: STRING, sourcePartition, sourceOffset, error, path, start }
    })
  }

  describe(record: SourceRecord): string {
    const { start, path } = record as LineRecord
    return `The line at byte ${start} of ${path}`
  }

  onHalted(): void {
    this.#isHalted = true
  }

  async stop(): Promise<void> {
    await Promise.all(this.#readers.splice(0).map((reader) => reader.close()))
  }

  async #onEndOfFile(): Promise<void> {
    const [reader, successor] = this.#readers
    if (reader === undefined) this.#readers = await this.#open(this.#config.file)
    else if (await reader.hasChanged()) await this.#onChanged(reader)
    else if (successor !== undefined) return await this.#readers.shift()?.close()
    else if (await this.#wasReplaced(reader)) {
      await this.#wait(ROTATION_GRACE_MS)
      await this.#openSuccessors(reader)
    }
    await this.#wait(IDLE_MS)
  }

  async #onChanged({ path, offset, pendingBytes }: LineReader): Promise<void> {
    if (await this.#openAt(offset)) return
    // Lines may have been written and truncated between two polls.
    const rest = pendingBytes > 0 ? `and at least ${pendingBytes} more bytes are gone` : 'its last known end'
    this.#reportLoss(
      `${path} was truncated or rewritten after it was read up to byte ${offset.position}, ${rest}`,
    )
  }

  async #wasReplaced(reader: LineReader): Promise<boolean> {
    // During a rotation there may be no file, and the next poll looks again.
    const stats = await stat(this.#config.file, { bigint: true }).catch(() => null)
    return stats !== null && String(stats.ino) !== reader.inode
  }

  /** The file may have been rotated more than once since `reader` opened it. */
  async #openSuccessors(reader: LineReader): Promise<void> {
    const { rotated, current } = await this.#openAll()
    const all = [...rotated, ...current]
    const index = all.findIndex(({ inode }) => inode === reader.inode)
    this.#readers.push(
      ...(await keepFrom(all, index < 0 ? firstAfter(rotated, reader.modifiedMs) : index + 1)),
    )
    if (index >= 0) return

    // The oldest of them may be the reader's own file.
    const [, skipped] = (await rotatedFiles(this.#config.file)).filter(
      ({ path, modifiedMs }) => COMPRESSED.test(path) && modifiedMs >= reader.modifiedMs,
    )
    if (skipped !== undefined) this.#reportLoss(`${skipped.path} was compressed before it was read`)
  }

  /** Finds the file of `offset`, which may have been renamed or copied since. If it is gone, opens its successors and returns false. */
  async #openAt(offset: SourceOffset): Promise<boolean> {
    await this.stop()
    const { rotated, current } = await this.#openAll()
    const all = [...rotated, ...current]

    // An offset without a head says nothing about its file.
    const candidates = offset.head === undefined ? current : all
    const found = await resumeIn(candidates, offset)
    const first = found ? all.indexOf(found) : firstAfter(rotated, Number(offset.modifiedMs ?? Infinity))
    this.#readers = await keepFrom(all, first)
    return found !== undefined
  }

  async #openAll(): Promise<{ rotated: LineReader[]; current: LineReader[] }> {
    const rotated: LineReader[] = []
    for (const { path } of await rotatedFiles(this.#config.file))
      if (!COMPRESSED.test(path)) rotated.push(...(await this.#open(path)))
    return { rotated, current: await this.#open(this.#config.file) }
  }

  async #open(path: string): Promise<LineReader[]> {
    const reader = await LineReader.open(await this.#context.resolvePath(path), this.#config['file.encoding'])
    return reader === null ? [] : [reader]
  }

  #reportLoss(reason: string): void {
    const { file } = this.#config
    const advice = 'Keep rotated files for longer, and uncompressed'
    this.#context.setWarning(file, `Lines of ${file} may be missing. ${reason}. ${advice}`)
  }

  #wait(ms: number): Promise<void> {
    return pause(this.#context.clock, ms, this.#context.signal)
  }
}

export const fileSource = defineSource({
  name: 'org.apache.kafka.connect.file.FileStreamSourceConnector',
  config: definition,
  validate: (config, context) => checkPath(config.file, context),
  supportsExactlyOnce: () => true,
  checkOffset(_config, partition, offset) {
    if (offset === null) return
    if (typeof partition.filename !== 'string') throw new Error('A partition needs the key "filename"')
    if (!Number.isSafeInteger(offset.position) || Number(offset.position) < 0)
      throw new Error('An offset needs the key "position", with an integer that is not negative')
  },
  startTask: (config, context) => new FileSourceTask(config, context).start(),
})
