/** Appends each record's value to a file as one line. */
import { type FileHandle, open } from 'node:fs/promises'
import { defineConfig, defineSink, key, type SinkRecord, toText } from '../../api/index.ts'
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
  async startTask(config, context) {
    if (config.file === null)
      return { put: (records) => new Promise((done) => process.stdout.write(linesOf(records), () => done())) }
    const file = await open(await context.resolvePath(config.file), 'a+')
    const isRegular = (await file.stat()).isFile()
    await endLastLine(file)
    return {
      async put(records) {
        // `appendFile` writes in pieces, between which another task's lines could land.
        const bytes = Buffer.from(linesOf(records))
        for (let start = 0; start < bytes.length; ) start += (await file.write(bytes, start)).bytesWritten
      },
      flush: () => (isRegular ? file.datasync() : undefined),
      stop: () => file.close(),
    }
  },
})
