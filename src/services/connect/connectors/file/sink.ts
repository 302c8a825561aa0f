/** Appends each record's value to a file as one line. */
import { type FileHandle, open, stat } from 'node:fs/promises'
import {
  defineConfig,
  defineSink,
  key,
  RetriableError,
  type SinkRecord,
  type SinkTask,
  toText,
} from '../../api/index.ts'
import { checkPath } from './paths.ts'

const NEWLINE = 0x0a

function linesOf(records: readonly SinkRecord[]): string {
  let text = ''
  for (const { valueSchema, value } of records) text += `${toText(valueSchema, value)}\n`
  return text
}

/** A crash can leave half a line. Its record is delivered again, and must not be joined to that half. */
async function endLastLine(file: FileHandle): Promise<void> {
  const { size } = await file.stat()
  if (size === 0) return
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, size - 1)
  if (buffer[0] !== NEWLINE) await file.appendFile('\n')
}

function writeToOutput(records: readonly SinkRecord[]): Promise<void> {
  return new Promise((resolve, reject) =>
    process.stdout.write(linesOf(records), (error) => (error ? reject(error) : resolve())),
  )
}

class FileSinkTask implements SinkTask {
  readonly #open: () => Promise<FileHandle>
  readonly #path: string
  #file: FileHandle
  /** True at the start, and after a write that has failed halfway. */
  #mayEndInLine = true
  #hasUnflushed = false

  constructor(path: string, file: FileHandle, open: () => Promise<FileHandle>) {
    this.#path = path
    this.#file = file
    this.#open = open
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    if (records.length === 0) return
    if (this.#mayEndInLine) await endLastLine(this.#file)
    this.#mayEndInLine = true
    this.#hasUnflushed = true

    // `appendFile` writes in pieces, between which another task's lines could land.
    const bytes = Buffer.from(linesOf(records))
    for (let start = 0; start < bytes.length;) start += (await this.#file.write(bytes, start)).bytesWritten
    this.#mayEndInLine = false
  }

  /** Also follows a rotation. */
  async flush(): Promise<void> {
    const own = await this.#file.stat({ bigint: true })
    if (!own.isFile()) return
    await this.#file.datasync()
    // The task restarts, and receives the records since the last commit again.
    if (own.nlink === 0n && this.#hasUnflushed)
      throw new RetriableError(`${this.#path} was deleted while records were written to it`)
    this.#hasUnflushed = false

    // If there is no such file, opening it creates it or gives the reason.
    const current = await stat(this.#path, { bigint: true }).catch(() => null)
    if (current?.ino === own.ino) return
    await this.#file.close()
    this.#file = await this.#open()
    this.#mayEndInLine = true
  }

  stop(): Promise<void> {
    return this.#file.close()
  }
}

export const fileSink = defineSink({
  name: 'org.apache.kafka.connect.file.FileStreamSinkConnector',
  config: defineConfig({
    file: key.string({
      doc: "The file to append to. Without one, the worker's standard output.",
      default: null,
      importance: 'HIGH',
    }),
  }),
  validate: async (config, context) => (config.file === null ? {} : await checkPath(config.file, context)),
  async startTask({ file: path }, context) {
    if (path === null) return { put: writeToOutput }
    const openFile = async (): Promise<FileHandle> => open(await context.resolvePath(path), 'a+')
    return new FileSinkTask(path, await openFile(), openFile)
  },
})
