/** PRINT: the records of any topic, in the format that each seems to have. */
import { isUtf8 } from 'node:buffer'
import type { Client } from '../../../client/index.ts'
import { escapeControls } from '../../../common/escape-controls.ts'
import { decodeReadable } from '../../../serde/decode-record.ts'
import { isFramed } from '../../../serde/framing.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import type { StatementOf } from '../syntax/ast.ts'
import type { Batches, ResultRow } from './results.ts'
import { scanTopic } from './topic-scan.ts'

async function describe(bytes: Buffer | null, registry: RegistryClient | null): Promise<string> {
  if (bytes === null) return '<null>'
  // Small integers look like a frame too, so a failure only means that it is something else.
  const decoded =
    registry !== null && isFramed(bytes) && bytes.readInt32BE(1) > 0
      ? await decodeReadable(registry, bytes).catch(() => null)
      : null
  if (decoded !== null) return decoded
  if (isUtf8(bytes) && !bytes.includes(0)) return bytes.toString()
  if (bytes.length === 4) return String(bytes.readInt32BE())
  return bytes.length === 8 && bytes[0] === 0 ? String(bytes.readBigInt64BE()) : `0x${bytes.toString('hex')}`
}

export async function print(
  client: Client,
  { topic, fromBeginning, interval }: StatementOf<'print'>,
  registry: RegistryClient | null,
  signal: AbortSignal,
  report: (message: string) => void,
): Promise<Batches> {
  const records = await scanTopic(client, topic, {
    from: fromBeginning ? 'earliest' : 'latest',
    ends: false,
    signal,
    report,
  })
  return (async function* () {
    let count = 0
    for await (const batch of records) {
      const lines: ResultRow[] = []
      for (const { timestampMs, key, value, partition } of batch.filter(() => count++ % interval === 0)) {
        const time = new Date(timestampMs).toJSON()?.replaceAll('-', '/').replace('T', ' ').replace('Z', ' Z')
        lines.push({
          values: [
            escapeControls(
              `rowtime: ${time}, key: ${await describe(key, registry)}, value: ${await describe(value, registry)}, partition: ${partition}`,
            ),
          ],
        })
      }
      yield lines
    }
  })()
}
