/** `HttpClient` on Node.js's `fetch`. */
import type { HttpClient } from '../../http-client.ts'

export const nodeHttpClient: HttpClient = {
  async request(request) {
    const { url, timeoutMs, responseBytesMax, tls, ...init } = request
    const signal = AbortSignal.timeout(timeoutMs)
    try {
      if (tls) {
        const response = await (await import('./https-request.ts')).httpsRequest(request, tls, signal)
        return { status: response.statusCode ?? 0, body: await boundedText(response, responseBytesMax) }
      }
      // A redirect could lead credentials to another host, or from https to http.
      const response = await fetch(url, { ...init, signal, redirect: 'manual' })
      return { status: response.status, body: await boundedText(response.body, responseBytesMax) }
    } catch (error) {
      if (signal.aborted) throw new Error(`no response within ${timeoutMs} ms`)
      // `fetch` hides system and certificate errors behind "fetch failed".
      const cause = ((error as Error).cause ?? error) as NodeJS.ErrnoException
      throw new Error(cause.message || cause.code)
    }
  },
}

async function boundedText(body: AsyncIterable<Uint8Array> | null, bytesMax: number): Promise<string> {
  const chunks: Uint8Array[] = []
  let sizeBytes = 0
  for await (const chunk of body ?? []) {
    sizeBytes += chunk.length
    if (sizeBytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
