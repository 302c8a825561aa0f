/** The instances of an application restart one shortly after the other, in virtual time. */
import { expect, it } from 'vitest'
import { counting, memoryDisk, simulated } from './support.ts'

it.each([
  [0, 1],
  [1, 0],
])(
  'returns each task to the instance with the last copy of its state, if %i starts before %i',
  async (...order) => {
    const { world, start, until, click, admin, offsets, received } = await simulated()
    const disks = [memoryDisk('a'), memoryDisk('b')]
    const run = (index) => start(counting(), { stateDirectory: disks[index] })
    const runningOf = ({ streams }) =>
      streams.metrics().tasks.flatMap(({ id, role }) => (role === 'running' ? id : []))

    const before = [run(0), run(1)]
    await until(() => before.every((instance) => runningOf(instance).length === 2))
    const owned = before.map(runningOf)
    await click()
    await until(() => received.length === 8)
    await Promise.all(before.map(({ streams }) => world.settled(streams.close())))
    // Neither can rebuild the other's stores now.
    const topic = 'app-counts-changelog'
    await admin('alterConfigs', [{ type: 'topic', name: topic, set: { 'cleanup.policy': 'compact,delete' } }])
    const ends = await offsets(topic)
    await admin(
      'deleteRecords',
      ends.map((end, partition) => ({ topic, partition, offset: Math.min(1, end) })),
    )

    const first = run(order[0])
    await until(() => first.eventsOf('assigned').length > 0)
    const second = run(order[1])
    await click()
    await until(() => received.length === 16)
    expect([first, second].map(runningOf)).toEqual(order.map((index) => owned[index]))
    expect(received.slice(8).every((update) => update.endsWith('=2'))).toBe(true)
  },
)
