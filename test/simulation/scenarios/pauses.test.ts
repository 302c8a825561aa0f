/** Process pauses below the configured timeouts must not shrink an ISR, move a leader or start an election. */
import { expect, it } from 'vitest'
import { Producer } from '../../../src/client/producer/producer.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

const PARTITIONS = 6
const SEND_INTERVAL_MS = 20

/** Three nodes under acks=all load. `changes` lists the ISR changes, leader changes and elections since the start. */
async function loadedCluster(seed: number, settings: Readonly<Record<string, string>> = {}) {
  const changes: string[] = []
  let quorum = { leaderId: -1, epoch: -1 }
  const simulation = new Simulation({
    seed,
    nodes: 3,
    settings,
    keepsLines: true,
    hostTurn: promiseTurn,
    hooks: {
      brokerOptions: () => ({
        leaderKnown(leaderId, epoch) {
          if (epoch > quorum.epoch && leaderId >= 0) {
            quorum = { leaderId, epoch }
            changes.push(`election of ${leaderId}`)
          }
        },
        followed(_image, { partitionsChanged }) {
          for (const { partition, before, after } of partitionsChanged) {
            if (before?.leader !== after?.leader) changes.push(`leader of ${partition}`)
            if (before?.isr.length !== after?.isr.length) changes.push(`ISR of ${partition}`)
          }
        },
      }),
    },
  })
  await simulation.start()
  const client = simulation.client('writer')
  await simulation.settled(
    createTopic(client, { name: 'orders', partitions: PARTITIONS, replicationFactor: 3, configs: {} }),
  )
  const producer = new Producer(client)
  let sent = 0
  /** Sends for `durationMs` and waits for every acknowledgement. */
  const load = async (durationMs: number): Promise<void> => {
    const sends: Promise<unknown>[] = []
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += SEND_INTERVAL_MS) {
      sends.push(producer.send('orders', [{ value: Buffer.from('x'), partition: sent++ % PARTITIONS }]))
      await simulation.pass(SEND_INTERVAL_MS)
    }
    await simulation.settled(Promise.all(sends))
  }
  /** The load continues for a while after the pause. */
  const pause = (node: number, pauseMs: number): Promise<void> => {
    simulation.node(node).freeze(simulation.queue.nowMs + pauseMs)
    return load(pauseMs + 700)
  }
  await load(1_000)
  changes.length = 0
  return { simulation, changes, pause, controller: quorum.leaderId }
}

it.each([1, 2, 3])(
  'pauses of 50 to 200 ms on any node change nothing (seed %i)',
  async (seed) => {
    const { changes, pause } = await loadedCluster(seed)
    for (const pauseMs of [50, 100, 150, 200]) for (const node of [1, 2, 3]) await pause(node, pauseMs)
    expect(changes).toEqual([])
  },
  60_000,
)

it('honours long configured timeouts', async () => {
  const { changes, pause, controller } = await loadedCluster(1, {
    'broker.session.timeout.ms': '30000',
    'controller.quorum.fetch.timeout.ms': '10000',
    'replica.lag.time.max.ms': '60000',
  })
  await pause(controller, 1_300)
  for (const node of [1, 2, 3]) await pause(node, 4_000)
  expect(changes).toEqual([])
}, 60_000)

it('does not fence a deposed controller before its session timeout', async () => {
  const { changes, pause, controller } = await loadedCluster(1, {
    'broker.session.timeout.ms': '30000',
    'replica.lag.time.max.ms': '60000',
  })
  await pause(controller, 8_000)
  expect(changes).toEqual([expect.stringMatching(/^election/)])
}, 60_000)

it('keeps a paused follower in the ISR for replica.silence.timeout.ms, and logs why it leaves', async () => {
  const { simulation, changes, pause, controller } = await loadedCluster(1, {
    'replica.silence.timeout.ms': '1200',
  })
  const follower = (controller % 3) + 1
  await pause(follower, 800)
  expect(changes).toEqual([])
  await pause(follower, 1_900)
  const log = simulation.transcript.lines.join('\n')
  expect(log).toMatch(/Shrank the ISR of orders-\d from \[.{5}\] to \[.{3}\]: the follower sent no fetch/)
  expect(log).toMatch(/Expanded the ISR of orders-\d from \[.{3}\] to \[.{5}\]: the follower caught up/)
}, 60_000)
