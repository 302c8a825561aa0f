/** `StreamingHttpClient` on `node:http`. That is loaded on first use, because most processes never need it. */
import type { Clock } from '../../clock.ts'
import type { StreamingHttpClient } from '../../http-client.ts'
import { createNodeClock } from '../timers/clock.ts'

type Open = StreamingHttpClient['open']

export function createHttpClient(clock: Clock, open: Open): StreamingHttpClient {
  const requestBytes: StreamingHttpClient['requestBytes'] = async ({
    timeoutMs,
    responseBytesMax,
    scratch,
    ...message
  }) => {
    const deadline = new AbortController()
    const timer = clock.schedule(timeoutMs, () => deadline.abort())

    try {
      const response = await open({ ...message, signal: deadline.signal })
      return { ...response, body: await readBytes(response.body, responseBytesMax, scratch) }
    } catch (error) {
      throw deadline.signal.aborted ? new Error(`no response within ${timeoutMs} ms`) : error
    } finally {
      timer.cancel()
    }
  }

  return {
    open,
    requestBytes,
    async request(request) {
      const response = await requestBytes(request)
      return { ...response, body: response.body.toString() }
    },
  }
}

export const nodeHttpClient: StreamingHttpClient = createHttpClient(createNodeClock(), async (request) =>
  (await import('./exchange.ts')).openExchange(request),
)

async function readBytes(
  body: AsyncIterable<Buffer>,
  bytesMax: number,
  scratch: Buffer = Buffer.alloc(0),
): Promise<Buffer> {
  const overflow: Buffer[] = []
  let copiedBytes = 0
  let sizeBytes = 0
  for await (const chunk of body) {
    sizeBytes += chunk.length
    if (sizeBytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`)
    if (sizeBytes > scratch.length) overflow.push(chunk)
    else copiedBytes += chunk.copy(scratch, copiedBytes)
  }

  const copied = scratch.subarray(0, copiedBytes)
  return overflow.length === 0 ? copied : Buffer.concat([copied, ...overflow])
}
