/** A consumer that has read on from a new leader comes back to the old one, which is cut off. */
import { expect, it } from 'vitest'
import { forwardingCluster, TOPIC } from './support.ts'

it('is not told that its offset is out of range, which would reset it to the end', async () => {
  const { connect, run, simulation, until } = await forwardingCluster()
  const poll = (offset: number) => run(connect(1).poll({ 0: offset }, { maxWaitMs: 0 }))
  expect(await poll(1)).toEqual({ 0: 'OFFSET_OUT_OF_RANGE' })

  for (const other of ['node-2', 'node-3']) {
    simulation.links.cut('node-1', other)
    simulation.links.cut(other, 'node-1')
  }
  const leaderId = () => {
    const { image } = simulation.node(2)
    return image.topics.get(image.topicIds.get(TOPIC)).partitions.get(0).leader
  }
  await until('a successor', 10_000, () => leaderId() !== 1)
  expect(await run(connect(2).send('a'))).toBe(0)
  expect(await poll(1)).toEqual({ 0: 'OFFSET_NOT_AVAILABLE' })
})
