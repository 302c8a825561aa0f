import { expect, it } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { ControllerLease } from '../../../src/broker/controller/broker-side/controller-lease.ts'
import type { Controller } from '../../../src/broker/controller/controller.ts'
import { BrokerLifecycle } from '../../../src/broker/node/broker-lifecycle.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { brokerRegistration } from '../../../src/protocol/messages/broker-registration.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { Network } from '../../../src/runtime/network.ts'
import { nodeRandom } from '../../../src/runtime/node/random.ts'
import { TestClock } from '../../storage/support/world.ts'

/** A local controller that responds without yielding to the event loop. */
class OwnController {
  /** The error code for heartbeats. */
  heartbeatCode = 0
  calls = 0
  hosts: readonly string[] = []

  readonly call: Controller['call'] = (command, _apiVersion, request) => {
    // Stop a busy loop, which would starve the event loop.
    if (++this.calls > 1_000) return new Promise(() => {})
    if ('listeners' in request && Array.isArray(request.listeners))
      this.hosts = request.listeners.map(({ host }) => host)
    const reply =
      command.api.key === brokerRegistration.key
        ? { errorCode: 0, brokerEpoch: 7n }
        : { errorCode: this.heartbeatCode, isFenced: false }
    return Promise.resolve(reply as never)
  }
}

/** Only host-b accepts connections, from the local address 10.0.0.4. */
const network = {
  connect: (host: string) =>
    host === 'host-b'
      ? Promise.resolve({ localAddress: '10.0.0.4', destroy() {} })
      : Promise.reject(new Error('nobody')),
} as unknown as Network

const clock = new TestClock()
const lease = new ControllerLease(() => 10)

function lifecycleOf(controller: OwnController, overrides: readonly (readonly [string, string])[] = []) {
  const loaded = loadConfig({ files: [], environment: {}, overrides })
  if (!loaded.ok) throw new Error(loaded.problems.join())
  return new BrokerLifecycle({
    config: loaded.config,
    quorum: { clusterId: 'cluster', appliedOffset: 10, isActive: false },
    controller,
    lease,
    world: { clock, random: nodeRandom, log: silentLog, network },
    opened: loaded.config.listeners,
    directoryIds: [],
    previousBrokerEpoch: -1n,
    cordonedDirectoryIds: () => [],
    report: () => ({
      problems: [],
      diskStalledMs: 0,
      diskDelayMs: 0,
      unreachableBrokers: [],
      quorumCallers: [],
    }),
    heartbeatIntervalMs: () => 2_000,
  })
}

it('shuts down at once if the controller no longer knows its epoch', async () => {
  const controller = new OwnController()
  const lifecycle = lifecycleOf(controller)
  await lifecycle.join()
  controller.heartbeatCode = errorCode.BROKER_ID_NOT_REGISTERED
  controller.calls = 0
  await lifecycle.leave(5_000)
  expect(controller.calls).toBe(1)
})

it.each([
  ['1@host-a:9093,2@host-b:9093', ['host-a', 'host-a', 'host-a', 'host-c']],
  ['2@host-a:9093,3@host-b:9093', ['10.0.0.4', '10.0.0.4', '10.0.0.4', 'host-c']],
  ['2@host-a:9093', ['localhost', 'localhost', 'localhost', 'host-c']],
  ['', ['localhost', 'localhost', 'localhost', 'host-c']],
])('registers a reachable host for a wildcard listener, with the voters "%s"', async (voters, hosts) => {
  const controller = new OwnController()
  const lifecycle = lifecycleOf(controller, [
    ['controller.quorum.voters', voters],
    ['listeners', 'A://:9092,B://0.0.0.0:9094,C://[::]:9095,D://host-c:9096'],
    ['listener.security.protocol.map', 'A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT,D:PLAINTEXT'],
  ])
  await lifecycle.join()
  expect(controller.hosts).toEqual(hosts)
  lifecycle.end()
})

it('holds its lease for one session from the last acknowledged heartbeat', async () => {
  const sessionMs = 2_500
  const controller = new OwnController()
  const lifecycle = lifecycleOf(controller)
  await lifecycle.join()
  const beat = async (): Promise<boolean> => {
    clock.advance(2_000)
    await new Promise((resolve) => setImmediate(resolve))
    return lease.holds(clock.monotonicMs(), sessionMs)
  }
  expect([await beat(), await beat()]).toEqual([true, true])
  controller.heartbeatCode = errorCode.REQUEST_TIMED_OUT
  expect([await beat(), await beat()]).toEqual([true, false])
  lifecycle.end()
})
