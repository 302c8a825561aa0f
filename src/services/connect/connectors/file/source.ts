/** Follows a file like `tail -F`, and produces each line as a record. */

import { readdir, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { pause } from '../../../../runtime/waiting.ts'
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
  'batch.size': key.int({ doc: 'The most lines in one poll.', default: 2000, min: 1, importance: 'LOW' }),
})

/** The uncompressed files such as `app.log.1` beside `app.log`, oldest first. */
async function rotatedFiles(path: string): Promise<string[]> {
  const name = basename(path)
  // The directory need not exist yet, and a rotation can remove a file at any time.
  const names = await readdir(dirname(path)).catch(() => [])
  const files: { path: string; modifiedMs: number }[] = []
  for (const other of names) {
    if (!other.startsWith(name) || !/^[._-]\d/.test(other.slice(name.length)) || COMPRESSED.test(other))
      continue
    const stats = await stat(join(dirname(path), other)).catch(() => null)
    if (stats?.isFile()) files.push({ path: join(dirname(path), other), modifiedMs: stats.mtimeMs })
  }
  return files.sort((a, b) => a.modifiedMs - b.modifiedMs).map((file) => file.path)
}

class FileSourceTask implements SourceTask {
  readonly #config: ConfigOf<typeof definition>
  readonly #context: SourceTaskContext
  readonly #partition: SourcePartition
  /** The file being read, and then those that replaced it. They are open, so further renames do not matter. */
  #readers: LineReader[] = []

  constructor(config: ConfigOf<typeof definition>, context: SourceTaskContext) {
    this.#config = config
    this.#context = context
    this.#partition = { filename: config.file }
  }

  async start(): Promise<this> {
    await this.#openAt(await this.#context.readOffset(this.#partition))
    return this
  }

  async poll(): Promise<SourceRecord[]> {
    const { topic, 'batch.size': batchSize } = this.#config
    const [reader, successor] = this.#readers
    const lines = (await reader?.read(batchSize, successor !== undefined)) ?? []
    if (reader === undefined || lines.length === 0) {
      await this.#onEndOfFile()
      return []
    }
    const records = lines.map((value): SourceRecord => ({ topic, value, valueSchema: STRING }))
    const last = records.pop() as SourceRecord
    records.push({ ...last, sourcePartition: this.#partition, sourceOffset: reader.offset })
    return records
  }

  async stop(): Promise<void> {
    await Promise.all(this.#readers.splice(0).map((reader) => reader.close()))
  }

  async #onEndOfFile(): Promise<void> {
    const [reader, successor] = this.#readers
    if (successor !== undefined) return await this.#readers.shift()?.close()
    if (reader === undefined) await this.#openAt(null)
    else if (await reader.wasTruncated()) await this.#openAt(reader.offset)
    else if (await this.#wasReplaced(reader)) {
      await this.#wait(ROTATION_GRACE_MS)
      await this.#openSuccessors(reader)
    }
    await this.#wait(IDLE_MS)
  }

  async #wasReplaced(reader: LineReader): Promise<boolean> {
    // During a rotation there may be no file, and the next poll looks again.
    const stats = await stat(this.#config.file, { bigint: true }).catch(() => null)
    return stats !== null && String(stats.ino) !== reader.inode
  }

  /** The file may have been rotated more than once since `reader` opened it. */
  async #openSuccessors(reader: LineReader): Promise<void> {
    const all = await this.#openAll()
    const index = all.findIndex(({ inode }) => inode === reader.inode)
    const successors = all.splice(index < 0 ? -1 : index + 1)
    this.#readers.push(...successors)
    await Promise.all(all.map((other) => other.close()))
  }

  /** Finds the file that `offset` belongs to, which may have been renamed or copied since. */
  async #openAt(offset: SourceOffset | null): Promise<void> {
    await this.stop()
    const all = offset?.head === undefined ? [] : await this.#openAll()
    let index = all.length - 1
    while (offset !== null && index >= 0 && !(await all[index]?.resume(offset))) index--
    if (index >= 0) this.#readers = all.splice(index)
    await Promise.all(all.map((other) => other.close()))
    if (index >= 0) return
    this.#readers = await this.#open(this.#config.file)
    if (offset !== null && !(await this.#readers[0]?.resume(offset)))
      this.#context.log.warn(
        `Reading ${this.#config.file} from its start: the file that was read up to byte ${offset.position} is gone`,
      )
  }

  async #openAll(): Promise<LineReader[]> {
    const readers: LineReader[] = []
    for (const path of [...(await rotatedFiles(this.#config.file)), this.#config.file])
      readers.push(...(await this.#open(path)))
    return readers
  }

  async #open(path: string): Promise<LineReader[]> {
    const reader = await LineReader.open(await this.#context.resolvePath(path))
    return reader === null ? [] : [reader]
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
