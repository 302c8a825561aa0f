/** A start that is waiting for disk space can be cancelled. */
import { expect, it } from 'vitest'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

const METADATA = '/data/__cluster_metadata-0'

it('stops a node that cannot truncate its metadata log on a full disk', async () => {
  const settings = { 'metadata.log.max.record.bytes.between.snapshots': '1000' }
  const simulation = new Simulation({ seed: 3, nodes: 3, settings, hostTurn: promiseTurn })
  await simulation.start()
  const [first, , last] = simulation.nodes
  if (first === undefined || last === undefined) throw new Error('nodes are missing')
  await simulation.settled(last.stop())
  const admin = simulation.client('admin', { retryMs: 60_000, requestTimeoutMs: 2_000 })
  for (const name of ['a', 'b', 'c', 'd'])
    await simulation.settled(createTopic(admin, { name, partitions: 20, replicationFactor: 1, configs: {} }))
  await simulation.pass(10_000)
  // Simulate a kill after the node received the leader's snapshot and before it truncated its log.
  const snapshots = first.disk.list(METADATA).filter(({ name }) => name.endsWith('.checkpoint'))
  const newest = `${METADATA}/${snapshots
    .map(({ name }) => name)
    .sort()
    .at(-1)}`
  const [from, to] = [first.disk.open(newest, 'read'), last.disk.open(newest, 'create')]
  const bytes = Buffer.alloc(from.sizeBytes())
  from.readSync(bytes, 0, bytes.length, 0)
  to.writeSync([bytes], 0)
  last.disk.fault = (_, path) => (path.endsWith('recovery-point-offset-checkpoint.tmp') ? 'ENOSPC' : null)
  void last.start()
  await simulation.pass(5_000)
  await simulation.settled(last.stop(), 30_000)
  expect(last.isRunning).toBe(false)
})
