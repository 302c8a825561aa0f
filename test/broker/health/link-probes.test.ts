import { expect, it } from 'vitest'
import { LinkProbes } from '../../../src/broker/health/link-probes.ts'
import { unreachableImpairment } from '../../../src/coordination/health/broken-links.ts'
import { healthLimits } from '../../../src/coordination/health/limits.ts'
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import { impaired, threeBrokers, withBroker } from '../../coordination/health/support.ts'
import { TestClock } from '../../storage/support/world.ts'

const { probeIntervalMs, unreachableMs } = healthLimits

/** The probes of broker 1. Each broker's port is its id. */
function prober() {
  const clock = new TestClock()
  const withPort = (image: MetadataImage, port: number) =>
    withBroker(image, port, { endPoints: [{ name: 'PLAINTEXT', host: 'host', port }] })
  const quorum = { image: [1, 2, 3].reduce(withPort, threeBrokers()) }
  const links = { refused: [], silent: [], fetched: [], openCount: 0 }
  let attempts: string[] = []
  const connect = (kind: string) => async (_host: string, port: number) => {
    attempts.push(`${kind} ${port}`)
    if (links.refused.includes(port)) throw new Error('refused')
    if (links.silent.includes(port)) await new Promise(() => {})
    links.openCount++
    return { [kind === 'tcp' ? 'destroy' : 'close']: () => links.openCount-- }
  }
  const probes = new LinkProbes({
    world: { clock, network: { connect: connect('tcp') } },
    connectToBroker: connect('login'),
    isFetchingFrom: (id) => links.fetched.includes(id),
    config: { nodeId: 1, interBrokerListener: 'PLAINTEXT' },
    quorum,
  })

  /** Checks at each probe interval, and returns the connections that were attempted. */
  async function run(ms = probeIntervalMs): Promise<string[]> {
    attempts = []
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += probeIntervalMs) {
      probes.check()
      await new Promise(setImmediate)
      probes.check()
      clock.advance(probeIntervalMs)
    }
    return attempts
  }
  const change = (id: number, fields: object): void => {
    quorum.image = withBroker(quorum.image, id, fields)
  }
  return { probes, quorum, links, run, change }
}

it('probes each other broker once, with a login unless fetches from it succeed', async () => {
  const { probes, links, run } = prober()
  links.fetched = [3]
  expect(await run(10_000)).toEqual(['login 2', 'tcp 3'])
  expect({ open: links.openCount, unreachable: probes.unreachable }).toEqual({ open: 0, unreachable: [] })
})

it('reports a link once its probes have failed for a while, and until one succeeds', async () => {
  const { probes, links, run } = prober()
  await run()
  links.refused = [2]
  probes.onConnectFailed('host', 2)
  expect(await run(unreachableMs - probeIntervalMs)).toEqual(['login 2', 'login 2', 'login 2'])
  expect(probes.unreachable).toEqual([])
  await run()
  expect(probes.unreachable).toEqual([
    { fromNodeId: 1, toNodeId: 2, port: 'Kafka', address: 'host:2', reason: 'refused' },
  ])

  links.refused = []
  expect(await run(10_000)).toEqual(['login 2'])
  expect(probes.unreachable).toEqual([])
})

it('ignores a failed connection to another address', async () => {
  const { probes, run } = prober()
  await run()
  probes.onConnectFailed('other', 2)
  probes.onConnectFailed('host', 9)
  expect(await run()).toEqual([])
})

it('has one probe in flight for each link', async () => {
  const { links, run } = prober()
  links.silent = [2, 3]
  expect(await run(10_000)).toEqual(['login 2', 'login 3'])
})

it.each([
  ['the other broker is fenced', 2, { fenced: true }, []],
  ['the other broker has restarted', 2, { epoch: 99n }, ['login 2']],
  ['this broker is fenced', 1, { fenced: true }, []],
])('forgets a broken link when %s', async (_, id, fields, attempts) => {
  const { probes, links, run, change } = prober()
  links.refused = [2]
  await run(unreachableMs)
  expect(probes.unreachable).toHaveLength(1)
  change(id, fields)
  expect(await run()).toEqual(attempts)
  expect(probes.unreachable).toEqual([])
})

it('skips a broker without a listener', async () => {
  const { run, change } = prober()
  change(2, { endPoints: [] })
  expect(await run()).toEqual(['login 3'])
})

it.each([
  ['both ends of a single broken link', 2, [3], false, ['login 2', 'login 3']],
  ['only the common end of two links', 2, [1, 3], false, ['login 2']],
  ['all brokers if this one is demoted', 1, [2], false, ['login 2', 'login 3']],
  ['nothing once the demoted broker is fenced', 2, [3], true, []],
])('keeps probing %s', async (_, to, callers, fenced, attempts) => {
  const { quorum, run, change } = prober()
  await run()
  const links = callers.map((from) => ({ from, to }))
  quorum.image = impaired(quorum.image, { [to]: unreachableImpairment(to, links) })
  change(to, { fenced })
  expect(await run(2 * probeIntervalMs)).toEqual([...attempts, ...attempts])
})
