/** `HttpClient` on Node.js's `fetch`. */
import type { HttpClient } from '../../http-client.ts'

export const nodeHttpClient: HttpClient = {
  async request({ url, timeoutMs, responseBytesMax, ...init }) {
    const signal = AbortSignal.timeout(timeoutMs)
    try {
      // A redirect could lead credentials to another host, or from https to http.
      const response = await fetch(url, { ...init, signal, redirect: 'manual' })
      return { status: response.status, body: await boundedText(response, responseBytesMax) }
    } catch (error) {
      if (signal.aborted) throw new Error(`no response within ${timeoutMs} ms`)
      // `fetch` hides system and certificate errors behind "fetch failed".
      const cause = ((error as Error).cause ?? error) as NodeJS.ErrnoException
      throw new Error(cause.message || cause.code)
    }
  },
}

async function boundedText(response: Response, bytesMax: number): Promise<string> {
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of response.body ?? []) {
    sizeBytes += chunk.length
    if (sizeBytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
