/** The check that a serving broker never syncs on its event loop, and the routine work that it covers. */
import { expect, it } from 'vitest'
import type { Disk } from '../../src/runtime/disk.ts'
import { MemoryDisk } from '../../src/runtime/memory/memory-disk.ts'
import { withSyncCheck } from '../../src/simulation/blocking-syncs.ts'
import { forwardingCluster, TOPIC } from '../broker/forwarding/support.ts'

it.each([
  ['a file', (disk: Disk) => disk.open('/file', 'create').syncSync()],
  ['a directory', (disk: Disk) => disk.syncDirectorySync('/')],
])('reports the blocking sync of %s, but not during startup', (_, sync) => {
  const failures: Error[] = []
  let isServing = false
  const memory = new MemoryDisk({ later: queueMicrotask, tracksDurability: true, wallMs: () => 0 })
  const disk = withSyncCheck(
    memory,
    () => isServing,
    (error) => failures.push(error),
  )
  sync(disk)
  expect(failures).toEqual([])
  isServing = true
  sync(disk)
  expect(failures).toMatchObject([{ message: expect.stringContaining('on its event loop') }])
})

it('expires, restarts a follower and recreates a topic without one', async () => {
  const { simulation, admin, connect, createTopic, run, until, read } = await forwardingCluster({
    replicas: [[1, 2, 3]],
    configs: { 'retention.ms': '1000' },
    settings: { 'log.retention.check.interval.ms': '500' },
  })
  const hasExpired = (id: number) => simulation.node(id).segmentBytes(TOPIC, 0).length === 0
  await run(connect(1).send('first', { producerId: 7n, producerEpoch: 0, baseSequence: 0 }))
  await run(simulation.node(3).stop())
  await run(connect(1).send('missed'))
  await until('retention', 30_000, () => [1, 2].every(hasExpired))
  await run(simulation.node(3).start())
  await until('the restart of the log', 30_000, () => hasExpired(3))

  await run(admin.deleteTopics([TOPIC]))
  await createTopic()
  expect(await run(connect(1).send('anew'))).toBe(0)
  expect(await read()).toEqual(['anew'])
})
