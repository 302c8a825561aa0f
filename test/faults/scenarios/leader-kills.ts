/**
 * Kills leaders with SIGKILL under producers of kafkajs and of its replacement, and counts their acknowledged records.
 *
 *   npm run faults -- leader-kills [--kills 100] [--pause-ms 100]
 *
 * Each call goes to many partitions, with the default options. Only the replacement's results decide the exit status.
 */
import kafkajs from 'kafkajs'
import { Client } from '../../../src/client/index.ts'
import * as replacement from '../../../src/kafkajs/index.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { until } from '../../support/wait.ts'
import { untilSettled } from '../support/leaders-of.ts'
import { conclude, numberArgument } from '../support/script.ts'
import { readBack, type SenderKind, StockSender } from '../support/stock-sender.ts'

const TOPIC = 'killed'
const STEP_MS_MAX = 120_000

const kills = numberArgument('kills', 100)
const pauseMs = numberArgument('pause-ms', 100)
const KINDS: Record<string, SenderKind> = {
  keys: { delivery: 'plain', keys: true, pauseMs },
  'no-keys': { delivery: 'plain', keys: false, concurrency: 3, pauseMs: 3 * pauseMs },
  idempotent: { delivery: 'idempotent', keys: true, pauseMs },
}

const cluster = await BrokerCluster.start({ settings: { 'leader.imbalance.check.interval.seconds': '1' } })
const client = new Client({ bootstrap: cluster.bootstrap })
const config = { brokers: cluster.bootstrap.split(',') }
const sendersOf = (prefix: string, library, kinds: typeof KINDS) =>
  Object.entries(kinds).map(
    ([name, kind]) => new StockSender(`${prefix}:${name}`, kind, TOPIC, config, library),
  )
const judged = sendersOf('replacement', replacement, {
  ...KINDS,
  transactional: { delivery: 'transactional', keys: true, pauseMs: 3 * pauseMs },
})
const senders = [...sendersOf('kafkajs', kafkajs, KINDS), ...judged]

/** Waits until each sender has the outcome of a further call. */
async function untilProgress(): Promise<void> {
  const countOf = ({ timings, failures }: StockSender) => timings.length + failures.length
  const before = senders.map(countOf)
  await until('Every sender goes on', STEP_MS_MAX, () =>
    senders.every((sender, at) => countOf(sender) > before[at]),
  )
}

try {
  await client.admin.createTopics([{ name: TOPIC, partitions: 12, replicationFactor: 3 }])
  for (const sender of senders) await sender.start()

  for (let kill = 1; kill <= kills; kill++) {
    const node = 1 + (kill % 3)
    await untilSettled(client.admin, await client.admin.listTopics({ includeInternal: true }))
    await untilProgress()
    await cluster.kill(node, 'SIGKILL')
    await untilProgress()
    await cluster.startNode(node)
    if (kill % 10 === 0) console.log(`${kill} kills`)
  }

  await Promise.all(senders.map((sender) => sender.stop()))
  await readBack(client, TOPIC, senders)
} finally {
  await client.close()
  await cluster.close()
}

console.table(Object.fromEntries(senders.map(({ name, result }) => [name, result])))
conclude(
  judged.flatMap((sender) => sender.violations({ mayRepeat: sender.kind.delivery === 'plain' })),
  `the replacement lost no acknowledged record in ${kills} kills, and no send failed`,
)
