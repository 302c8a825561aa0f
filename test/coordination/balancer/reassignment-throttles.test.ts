/** The stored throttles of reassignments have an owner that removes them. */
import { expect, it } from 'vitest'
import { marksOf } from '../../../src/coordination/balancer/marks.ts'
import { throttleOf } from '../../../src/coordination/balancer/reassignment-throttles.ts'
import { startStage } from '../../broker/backup/support/stage.ts'

it.each(['partition cancel', 'topic delete t --execute'])(
  'forgets a throttle after %s, with the balancer off',
  async (words) => {
    const settings = { 'backup.enable': 'false', 'balancer.enable': 'false', 'balancer.interval.ms': '2000' }
    using stage = await startStage({ nodes: 2, settings })
    await stage.run(stage.admin.createTopics([{ name: 't', replicas: [[1]] }]))
    await stage.sluice('produce t', 1, `${'x'.repeat(100_000)}\n`.repeat(30))
    await stage.sluice('partition reassign t --to 2 --execute --throttle 1KB --no-wait')
    const topicId = stage.imageOf().topicIds.get('t')
    await stage.simulation.pass(5_000)
    expect(throttleOf(stage.imageOf(), topicId, 0)).toBe(1_000)

    await stage.sluice(words)
    await stage.until(() => throttleOf(stage.imageOf(), topicId, 0) === null)
  },
)

it('leaves a move to the balancer when its throttle is changed', async () => {
  const settings = {
    'backup.enable': 'false',
    'balancer.enable': 'false',
    'balancer.throttle.bytes.per.second': '10000',
  }
  using stage = await startStage({ nodes: 2, settings })
  await stage.run(stage.admin.createTopics([{ name: 't', replicas: [[1], [1]] }]))
  for (const partition of [0, 1])
    await stage.sluice(`produce t --partition ${partition}`, 1, `${'x'.repeat(100_000)}\n`.repeat(30))
  await stage.sluice('cluster balance --release t --execute --no-wait')
  const marks = () => [...marksOf(stage.imageOf(), stage.imageOf().topicIds.get('t')).values()]
  await stage.until(() => marks().includes('moving'))

  await stage.sluice('partition reassign --pending --throttle 5KB --execute --no-wait')
  await stage.simulation.pass(1_000)
  expect(marks()).toEqual(['moving'])
})
