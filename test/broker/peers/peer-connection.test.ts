/** Response timeouts of a follower's connection. */
import { describe, expect, it, vi } from 'vitest'
import { SlabPool } from '../../../src/broker/network/slab-pool.ts'
import { PeerConnection } from '../../../src/broker/peers/peer-connection.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { encodeResponse } from '../../../src/protocol/header.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import type { Connection } from '../../../src/runtime/network.ts'
import { TestClock } from '../../storage/support/world.ts'
import { stepUntilSettled } from '../../support/wait.ts'
import { MemoryNetwork } from '../replication/memory-network.ts'

const VERSION = 5
const PATIENCE_MS = 1_000
const CORRELATION_OFFSET = 8

/** A leader that responds to ApiVersions at once and passes later responses to `late`. */
class Leader {
  readonly clock = new TestClock()
  readonly #network = new MemoryNetwork(this.clock)
  readonly late: Array<(bytes: Buffer) => void> = []
  frame: Buffer = Buffer.alloc(0)
  isLeft = false
  /** Of the follower's socket. */
  abort = vi.fn()
  /** Starts with the last request. */
  readonly received = Buffer.alloc(1_024)
  readonly #greeting: number

  constructor(greeting = 0) {
    this.#greeting = greeting
  }

  async connection(more = {}): Promise<PeerConnection> {
    await this.#network.of('leader').listen('leader', 9092, (socket) => this.#accept(socket))
    const network = this.#network.of('follower')
    const connect = async (...address) => {
      const socket = await network.connect(...address)
      this.abort = vi.spyOn(socket, 'abort')
      return socket
    }
    const world = { clock: this.clock, network: { ...network, connect } }
    const options = {
      brokerId: 1,
      clusterId: 'our-cluster',
      clientId: 'follower',
      connectTimeoutMs: 100,
      responseTimeoutMs: PATIENCE_MS,
      ...more,
    }
    return this.run(PeerConnection.open(world, new SlabPool(), 'leader', 9092, options))
  }

  #accept(socket: Connection): void {
    const buffer = this.received
    let isGreeted = false
    socket.start({
      nextBuffer: () => buffer,
      received: () => {
        const apiKeys = [{ apiKey: apiVersions.key, minVersion: VERSION, maxVersion: VERSION }]
        const correlationId = buffer.readInt32BE(CORRELATION_OFFSET)
        this.frame = Buffer.concat(
          encodeResponse(apiVersions, VERSION, correlationId, { errorCode: this.#greeting, apiKeys }),
        )
        if (isGreeted) this.late.push((bytes) => socket.write([bytes]))
        else socket.write([this.frame])
        isGreeted = true
      },
      drained() {},
      closed: () => {
        this.isLeft = true
      },
    })
  }

  /** Advances time until the promise settles. */
  async run<T>(promise: Promise<T>, eachMs: (passedMs: number) => void = () => {}): Promise<T> {
    return await stepUntilSettled(promise, 20_000, (passedMs) => {
      this.clock.advance(1)
      eachMs(passedMs)
      return new Promise((resolve) => setImmediate(resolve))
    })
  }
}

describe('a request to the leader', () => {
  it('times out after its wait plus the response timeout', async () => {
    const leader = new Leader()
    const connection = await leader.connection()
    const beganMs = leader.clock.nowMs
    await expect(leader.run(connection.request(apiVersions, {}, () => {}, 500))).rejects.toThrow('1500 ms')
    expect(leader.clock.nowMs - beganMs).toBeLessThan(1_510)
  })

  it('does not time out while a large response keeps arriving', async () => {
    const leader = new Leader()
    const connection = await leader.connection()
    const beganMs = leader.clock.nowMs
    let sent = 0
    const answered = connection.request(apiVersions, {}, (answer) => answer.apiKeys.length)
    const count = await leader.run(answered, (passedMs) => {
      if (passedMs % 800 !== 0) return
      leader.late[0]?.(leader.frame.subarray(sent, sent + 4))
      sent += 4
    })
    expect(count).toBe(1)
    expect(leader.clock.nowMs - beganMs).toBeGreaterThan(2 * PATIENCE_MS)
  })
})

it('closes the connection if ApiVersions fails', async () => {
  const leader = new Leader(errorCode.CLUSTER_AUTHORIZATION_FAILED)
  await expect(leader.connection()).rejects.toThrow('ApiVersions failed')
  await leader.run(new Promise((resolve) => leader.clock.schedule(10, () => resolve(null))))
  expect(leader.isLeft).toBe(true)
})

it('names its cluster, and says so if a broker of another responds', async () => {
  const leader = new Leader(errorCode.REBOOTSTRAP_REQUIRED)
  await expect(leader.connection()).rejects.toThrow('another broker responds at this address')
  expect(leader.received.includes('our-cluster')).toBe(true)
})

it('resets a connection whose request is given up, if it must not arrive later', async () => {
  const leader = new Leader()
  const connection = await leader.connection({ resetsRequests: true })
  const request = connection.request(
    apiVersions,
    { clientSoftwareName: 'a', clientSoftwareVersion: '1' },
    () => null,
  )
  await expect(leader.run(request)).rejects.toThrow('no response')
  expect(leader.abort).toHaveBeenCalledOnce()
})
