/**
 * A stateful Java Streams application on the streams protocol (KIP-1071) loses an instance, and then its coordinator.
 * Every count must be written exactly once, and the instances must know where the store's partitions are.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeGroups } from '../../../src/client/admin/groups/groups.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { CommittedReader } from '../../faults/support/committed-reader.ts'
import { pause } from '../../faults/support/script.ts'
import { connectTo } from '../../faults/support/test-client.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { java } from './programs.ts'

const TIMEOUT_MS = 120_000
const APPLICATION = 'counting'
const WORDS = 12
const THREADS = 2
const settings = {
  'group.streams.num.standby.replicas': '1',
  'group.streams.min.heartbeat.interval.ms': '1000',
  'group.streams.heartbeat.interval.ms': '1000',
  'group.streams.min.session.timeout.ms': '10000',
  'group.streams.session.timeout.ms': '10000',
}

class Instance {
  readonly process: Launched
  #hosts = ''

  constructor(command: string[], bootstrap: string, directory: string, host: string) {
    const options = [bootstrap, APPLICATION, join(directory, host), `${host}:1`]
    this.process = launch([...command, ...options], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.process.lines().on('line', (line) => (this.#hosts = line))
  }

  /** Returns the response to the previous query. */
  queryHosts(): string {
    this.process.child.stdin.write('\n')
    return this.#hosts
  }
}

/** Each word's counts must be 1, 2, 3 and so on. */
function wrongCounts(updates: readonly string[]): string[] {
  const counts = new Map<string, number>()
  return updates.flatMap((update) => {
    const [word, count] = update.split('=')
    const expected = (counts.get(word) ?? 0) + 1
    counts.set(word, Number(count))
    return Number(count) === expected ? [] : `streams protocol: got ${update} instead of ${expected}`
  })
}

async function run(cluster: BrokerCluster, start: (host: string) => Instance): Promise<string[]> {
  const client = connectTo(cluster.bootstrap, TIMEOUT_MS)
  const producer = new Producer(client)
  for (const name of [`${APPLICATION}-in`, `${APPLICATION}-out`])
    await createTopic(client, { name, partitions: 4, replicationFactor: 3, configs: {} })
  const reader = await CommittedReader.start(kafkaOf(cluster), `${APPLICATION}-out`)
  const group = async () => (await describeGroups(client, [APPLICATION]).catch(() => []))[0]
  let sent = 0
  /** Sends records until the group has settled on `hosts` and has counted all that were sent before. */
  const settle = async (step: string, observer: Instance, ...hosts: string[]): Promise<void> => {
    const [startMs, target] = [Date.now(), sent + 10 * WORDS]
    await until(step, TIMEOUT_MS, async () => {
      const messages = Array.from({ length: WORDS }, (_, word) => ({
        key: Buffer.from(String(sent++)),
        value: Buffer.from(`w${word}`),
      }))
      await producer.send(`${APPLICATION}-in`, messages)
      await pause(100)
      const { state, members = [] } = (await group()) ?? {}
      const isStable = state === 'Stable' && members.length === THREADS * hosts.length
      return isStable && reader.values.length >= target && observer.queryHosts() === hosts.join()
    })
    console.log(
      `streams protocol: ${step} after ${Date.now() - startMs} ms, at ${reader.values.length} counts`,
    )
  }
  try {
    const [a, b] = [start('a'), start('b')]
    await settle('two instances run', b, 'a', 'b')
    a.process.child.kill('SIGKILL')
    await settle('the survivor has all tasks', b, 'b')
    const before = await group()
    await cluster.kill(before.coordinator)
    await settle('a new coordinator serves the group', b, 'b')
    const after = await group()
    const c = start('c')
    await settle('a new instance has restored its share', c, 'b', 'c')
    b.process.child.stdin.end()
    await settle('an instance has left', c, 'c')
    await until('all counts', TIMEOUT_MS, () => reader.values.length >= sent)
    console.log(`streams protocol: ${sent} records in, ${reader.values.length} counts out`)
    const rebalanced =
      after.groupEpoch === before.groupEpoch ? [] : ['streams protocol: the failover caused a rebalance']
    return [...wrongCounts(reader.values), ...rebalanced]
  } finally {
    await Promise.all([client.close(), reader.stop()])
  }
}

/** Returns the violations. */
export async function runStreamsProtocol(): Promise<string[]> {
  const command = java('CountingApp', 'StreamsApp')
  const directory = mkdtempSync(join(tmpdir(), 'sluice-streams-protocol-'))
  const cluster = await BrokerCluster.start({ settings: { ...settings, 'default.replication.factor': '3' } })
  const instances: Instance[] = []
  try {
    return await run(
      cluster,
      (host) => instances[instances.push(new Instance(command, cluster.bootstrap, directory, host)) - 1],
    )
  } finally {
    await Promise.all([...instances.map(({ process }) => process.kill('SIGKILL')), cluster.close()])
    rmSync(directory, { recursive: true, force: true })
  }
}
