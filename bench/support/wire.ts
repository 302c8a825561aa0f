/** Sends a single request on a new connection, for benchmark setup. */
import { connect } from 'node:net'

/** Resolves with the response, without its size prefix. */
export function sendRequest(port: number, frame: Buffer): Promise<Buffer> {
  return new Promise((done, fail) => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true }, () => socket.write(frame))
    const chunks: Buffer[] = []
    let received = 0
    socket.on('data', (chunk: Buffer) => {
      chunks.push(chunk)
      received += chunk.length
      const all = Buffer.concat(chunks)
      if (all.length < 4 || received < 4 + all.readInt32BE(0)) return
      socket.destroy()
      done(all.subarray(4))
    })
    socket.on('error', fail)
    socket.on('close', () => fail(new Error('The connection closed without a response')))
  })
}
