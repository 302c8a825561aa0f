/** `process` and `transform` while brokers fail and members join. `SEEDS=100` runs more histories. */
import { describe, expect, it } from 'vitest'
import {
  copy,
  GROUP_KINDS,
  OPTIONS,
  outputOf,
  range,
  sorted,
  startGroup,
  startWith,
  untilCommitted,
} from './support.ts'

const SEEDS = range(Number(process.env.SEEDS ?? 2))

describe.each(GROUP_KINDS)('process in a group that is $name', ({ consumer }) => {
  it.each(SEEDS)('loses nothing while each broker fails (seed %i)', async (seed) => {
    const { cluster, finished, join, until, committed } = await startGroup(consumer, 3, seed)
    const members = [join()]
    cluster.fail('OffsetCommit', { code: 'REQUEST_TIMED_OUT', times: 3, executed: true })
    for (const node of cluster.nodes) {
      await cluster.advance('4s')
      await cluster.kill(node)
      members.push(join())
      await cluster.advance('4s')
      await cluster.restart(node)
    }
    await until(() => new Set(finished).size === 600)
    await cluster.advance('10s')
    for (const leave of members) await leave()
    expect((await committed()).reduce((sum, offset) => sum + offset)).toBe(600)
  })
})

describe.each(['classic', 'consumer'])('transform with the %s protocol', (protocol) => {
  it.each(SEEDS)('writes each record once while members and brokers come and go (seed %i)', async (seed) => {
    const test = await startWith({ records: 400, partitions: 4, nodes: 3, seed })
    const { cluster } = test
    const join = (transactionalId: string) => {
      const client = test.newClient()
      const options = {
        ...OPTIONS,
        transactionalId,
        commitIntervalMs: 500,
        consumer: { protocol, maxPollRecords: 20 },
      }
      const done = client.transform(options, async (record, transaction) => {
        void copy(record, transaction)
        await test.sleep(150)
      })
      return () => cluster.settled(Promise.all([client.close(), done]))
    }
    const members = [join('first')]
    for (const node of cluster.nodes) {
      await cluster.advance('4s')
      members.push(join(`member-${node}`))
      await cluster.advance(`${1_000 + 137 * seed}ms`)
      if (seed % 2 === 0) await cluster.kill(node)
      else
        await cluster.partition(
          [node],
          cluster.nodes.filter((other) => other !== node),
        )
      await cluster.advance('6s')
      await (seed % 2 === 0 ? cluster.restart(node) : cluster.heal())
      await members.shift()()
    }
    await untilCommitted(test, 400)
    await members[0]()
    const output = await outputOf(test)
    expect(sorted(output)).toEqual(range(400))
    for (const ofKey of Map.groupBy(output, (value) => value % 10).values())
      expect(ofKey).toEqual(sorted(ofKey))
  })
})
