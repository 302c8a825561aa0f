/** Links so slow that a single message takes longer than the leader timeout. */
import { expect, it } from 'vitest'
import type { MetadataCommand } from '../../../src/broker/quorum/metadata-quorum.ts'
import { configNames, QuorumCluster, setLargeConfig } from './support/quorum-cluster.ts'

const SETTINGS = 20
/** Nearly two seconds per chunk. */
const BYTES_PER_MS = 300

/** One command with 600 KB of configs. */
const largeDecision: MetadataCommand<null> = () => ({
  records: Array.from({ length: 20 }, (_, index) => ({
    type: 'ConfigRecord',
    value: { resourceType: 2, resourceName: 'large', name: `k${index}`, value: 'x'.repeat(30_000) },
  })),
  reply: null,
})

it('deliver the whole snapshot to a late node without resending chunks forever', async () => {
  const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 300_000 })
  const [late] = cluster.others
  if (late === undefined) throw new Error('no other node')
  late.kill()
  for (let count = 0; count < SETTINGS; count++)
    await cluster.settled(cluster.theLeader.quorum.submit(setLargeConfig(`setting-${count}`)))
  expect(cluster.theLeader.log.logStartOffset).toBeGreaterThan(0)
  for (const { id } of cluster.up) cluster.network.bytesPerMs.set(`node-${id}>node-${late.id}`, BYTES_PER_MS)
  await late.start()
  await cluster.until(() => configNames(late).length === SETTINGS, 'it serves all of them', 15_000)
  await cluster.stopAll()
})

it('do not depose the leader during a large command', async () => {
  const cluster = await QuorumCluster.started()
  const { quorum } = cluster.theLeader
  const { activeEpoch } = quorum
  for (const from of cluster.up)
    for (const to of cluster.up) cluster.network.bytesPerMs.set(`node-${from.id}>node-${to.id}`, BYTES_PER_MS)
  await cluster.settled(quorum.submit(largeDecision))
  await cluster.until(() => cluster.up.every((node) => configNames(node).length === 1), 'all serve it')
  expect(quorum.activeEpoch).toBe(activeEpoch)
  await cluster.stopAll()
})

it('do not delay a large command for a paused node', async () => {
  const cluster = await QuorumCluster.started()
  const [frozen] = cluster.others
  if (frozen === undefined) throw new Error('no other node')
  await cluster.run(1_000)
  cluster.stopReading(frozen)
  await cluster.run(600)
  let isDone = false
  cluster.theLeader.quorum.submit(largeDecision).then(
    () => {
      isDone = true
    },
    () => {},
  )
  await cluster.until(() => isDone, 'the two others commit it', 100)
  frozen.kill()
  await cluster.stopAll()
})
