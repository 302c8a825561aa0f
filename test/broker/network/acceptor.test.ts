/** The limits on connections that have not authenticated, and on the rate of new ones. */
import { expect, it } from 'vitest'
import { Settings } from '../../../src/broker/config/settings.ts'
import { Listeners } from '../../../src/broker/network/listeners.ts'
import { AUTHENTICATION_GRACE_MS } from '../../../src/broker/network/unauthenticated-connections.ts'
import { ConnectionRateQuotas } from '../../../src/broker/quotas/connection-rate-quotas.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import { TestClock } from '../../storage/support/world.ts'
import { FakeSocket } from './support/fake-socket.ts'

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT']

/** One listener per protocol. TLS handshakes never end, and the SSL listener is the one for brokers. */
async function open({ connectionsMax = 10_000, statics = {} } = {}) {
  const clock = new TestClock()
  const metrics = new MetricsRegistry()
  const acceptors = []
  const failures = []
  const listen = async (host, port, accept) => {
    acceptors[port] = accept
    return { host, port, close: async () => {} }
  }
  const audit = { loginFailed: ({ reason }) => failures.push(reason) }
  const isForBrokers = (name) => name === 'SSL'
  const settings = new Settings(1, new Map(Object.entries(statics)))
  const listeners = new Listeners(
    { clock, log: silentLog, network: { listen } },
    metrics,
    {
      connectionsMax: () => connectionsMax,
      connectionsPerAddressMax: () => 10_000,
      rates: new ConnectionRateQuotas({ clock, metrics, settings, image: () => emptyImage, isForBrokers }),
      isForBrokers,
      idleMsMax: () => -1,
      frameSizeBytesMax: () => 1_000,
    },
    {},
    {
      protocolOf: (name) => name,
      audit,
      tls: { accept: () => new Promise(() => {}) },
      sasl: { clock, audit },
    },
  )
  await listeners.open(PROTOCOLS.map((name, port) => ({ name, host: 'localhost', port })))
  const connect = (protocol) => {
    const socket = new FakeSocket()
    acceptors[PROTOCOLS.indexOf(protocol)](socket)
    return socket
  }
  return { clock, listeners, failures, connect }
}

it.each(['SSL', 'SASL_PLAINTEXT'])(
  'closes a connection to %s that does not authenticate in time',
  async (protocol) => {
    const { clock, connect, failures } = await open()
    const socket = connect(protocol)
    clock.advance(limits.authenticationMs - 1)
    expect(socket.destroyed).toBe(false)
    clock.advance(1)
    expect([socket.destroyed, failures]).toEqual([true, [expect.stringContaining('did not authenticate')]])
  },
)

it('refuses further unauthenticated connections at first, then evicts the oldest, per listener', async () => {
  const { clock, connect } = await open()
  const idle = Array.from({ length: limits.unauthenticatedConnectionsMax }, () => connect('SASL_PLAINTEXT'))
  expect([connect('SASL_PLAINTEXT').destroyed, connect('SSL').destroyed]).toEqual([true, false])
  clock.advance(AUTHENTICATION_GRACE_MS)
  expect(connect('SASL_PLAINTEXT').destroyed).toBe(false)
  expect(idle.filter(({ destroyed }) => destroyed)).toEqual([idle[0]])
})

it('counts a TLS handshake towards max.connections, and aborts it at shutdown', async () => {
  const { listeners, connect } = await open({ connectionsMax: 1 })
  const handshaking = connect('SSL')
  expect(connect('PLAINTEXT').destroyed).toBe(true)
  await listeners.close(0)
  expect(handshaking.destroyed).toBe(true)
})

it('delays connections over max.connection.creation.rate, and refuses those that would wait too long', async () => {
  const { clock, listeners, connect } = await open({
    statics: { 'max.connection.creation.rate': '2', 'quota.window.num': '2' },
  })
  const sockets = Array.from({ length: 5 }, () => connect('PLAINTEXT'))
  const started = [0, 500, 500].map((ms) => {
    clock.advance(ms)
    return listeners.connections.size
  })
  expect(started).toEqual([2, 3, 4])
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, false, false, false, true])
})

it("applies only a listener's own rate to brokers", async () => {
  const refusals = async (name) => {
    const { clock, connect } = await open({ statics: { [name]: '1', 'quota.window.num': '2' } })
    const sockets = Array.from({ length: 5 }, () => connect('SSL'))
    clock.advance(1_000)
    return sockets.filter(({ destroyed }) => destroyed).length
  }
  expect(await refusals('max.connection.creation.rate')).toBe(0)
  expect(await refusals('listener.name.ssl.max.connection.creation.rate')).toBe(3)
})
