import { Client, credentials } from '@grpc/grpc-js'
import { afterEach, describe, expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { COMMAND } from '../../../src/runtime/node/grpc/grpc-calls.ts'
import { createGrpcPeers } from '../../../src/runtime/node/grpc/grpc-peers.ts'
import type { PeerHandlers, PeerServer } from '../../../src/runtime/peers.ts'

const HOST = '127.0.0.1'
const DEADLINE_MS = 5_000

const open: Array<() => Promise<void> | void> = []

afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close()
})

interface ConnectedPair {
  readonly server: PeerServer
  readonly call: (request: string | Buffer, deadlineMs?: number) => Promise<string>
}

/** A server and a client connected to it. */
async function connectedPair(handle: PeerHandlers['onCall']): Promise<ConnectedPair> {
  const [near, far] = [createGrpcPeers(), createGrpcPeers()]
  const accept = (): never => expect.unreachable('nobody opens a stream')
  const server = await far.serve(HOST, 0, { accept, onCall: handle }, null)
  open.push(() => near.close())
  open.push(() => server.close())
  const address = { host: HOST, port: server.port }
  return {
    server,
    call: async (request, deadlineMs = DEADLINE_MS) =>
      String(await near.call(address, null, Buffer.from(request), deadlineMs)),
  }
}

/** Echoes each request when the test releases it. */
class ManualResponder {
  readonly #waiting = new Map<string, () => void>()
  #heard: () => void = () => {}

  readonly answer = (request: Buffer): Promise<Buffer> =>
    new Promise((resolve) => {
      this.#waiting.set(String(request), () => resolve(request))
      this.#heard()
    })

  async heard(count: number): Promise<void> {
    while (this.#waiting.size < count) await new Promise<void>((resolve) => (this.#heard = resolve))
  }

  release(request: string): void {
    this.#waiting.get(request)?.()
  }
}

describe('calls on one stream', () => {
  it('get their responses in any order', async () => {
    const patient = new ManualResponder()
    const { call } = await connectedPair(patient.answer)
    const order: string[] = []
    const calls = ['a', 'b', 'c'].map((request) =>
      call(request).then((answer) => {
        order.push(answer)
        return answer
      }),
    )
    await patient.heard(3)
    patient.release('c')
    expect(await calls[2]).toBe('c')
    patient.release('a')
    expect(await calls[0]).toBe('a')
    patient.release('b')
    expect(await calls[1]).toBe('b')
    expect(order).toEqual(['c', 'a', 'b'])
  })

  it('do not receive the response to a call that timed out', async () => {
    const patient = new ManualResponder()
    const { call } = await connectedPair(patient.answer)
    await expect(call('late', 200)).rejects.toMatchObject({ mayHaveArrived: true })
    patient.release('late')
    const next = call('next')
    await patient.heard(2)
    patient.release('next')
    expect(await next).toBe('next')
  })

  it('fail individually if the request or response is too large', async () => {
    const tooLarge = Buffer.alloc(limits.peerMessageBytesMax)
    const patient = new ManualResponder()
    const { call } = await connectedPair((request) =>
      String(request) === 'much' ? Promise.resolve(tooLarge) : patient.answer(request),
    )
    const other = call('other')
    await patient.heard(1)
    await expect(call(tooLarge)).rejects.toMatchObject({ mayHaveArrived: true })
    await expect(call('much')).rejects.toMatchObject({ mayHaveArrived: true })
    patient.release('other')
    expect(await other).toBe('other')
  })

  it('are all reported as possibly sent when the connection breaks', async () => {
    const patient = new ManualResponder()
    const { server, call } = await connectedPair(patient.answer)
    const failures = ['a', 'b'].map((request) =>
      call(request).then(
        () => 'answered',
        (error: unknown) => error,
      ),
    )
    await patient.heard(2)
    await server.close()
    for (const failure of failures) expect(await failure).toMatchObject({ mayHaveArrived: true })
  })

  it('are rejected without a correlation id', async () => {
    const { server, call } = await connectedPair((request) => Promise.resolve(request))
    const client = new Client(`${HOST}:${server.port}`, credentials.createInsecure())
    open.push(() => client.close())
    const asIs = (bytes: Buffer): Buffer => bytes
    const stream = client.makeBidiStreamRequest(COMMAND, asIs, asIs)
    const refused = new Promise<Error>((resolve) => stream.on('error', resolve))
    stream.write(Buffer.from('a request of another kind'))
    expect((await refused).message).toContain('a request must begin with its correlation id')
    expect(await call('a')).toBe('a')
  })
})
