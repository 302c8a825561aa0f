/** `sluice group skip` and `sluice dlq`, with the application running. In virtual time. */

import { describe, expect, it } from 'vitest'
import { requestMove } from '../../src/admin-tools/groups/hold-requests.ts'
import { assignors } from '../../src/client/group/assignors.ts'
import { commitOffsets } from '../../src/client/group/offsets.ts'
import { classicMember } from '../broker/explain/classic-member.ts'
import { startShop, valuesOf } from '../broker/explain/shop.ts'
import { person } from './safeguards/support.ts'

const offsetOf = async (shop, group = 'billing') =>
  (await shop.json(`group describe ${group}`))[0].committedOffset

/** Group g is at offset 3 of 6, and its member does what the test tells it to. */
async function startWithMember(options = {}, protocol = 'range') {
  const shop = await startShop(options)
  await shop.write(6)
  const cluster = shop.world.client()
  const { member, join } = classicMember(cluster)
  const rejoin = () => shop.world.settled(join(['orders'], [0, 1], [protocol]))
  const commit = (offset: number) =>
    shop.world.settled(commitOffsets(cluster, member.metadata, [{ topic: 'orders', partition: 0, offset }]))
  await rejoin()
  await commit(3)
  return Object.assign(shop, {
    rejoin,
    memberCommit: commit,
    state: async () => (await shop.json('group describe g -s'))[0],
  })
}

describe.each([
  ['an eager classic group', { protocol: 'classic', assignors: [assignors.range] }],
  ['a cooperative classic group', { protocol: 'classic', assignors: [assignors.cooperativeSticky] }],
  ['a consumer group', { protocol: 'consumer' }],
])('%s', (_, options) => {
  it('goes on after a skip, and later handles the record', async () => {
    await using shop = await startShop({ nodes: 3 })
    await shop.write(6, { headers: { trace: 't' } })
    const application = shop.startApplication({ bad: ['v3'], ...options })
    await shop.world.advance('15s')

    // It has fetched the later records too, so only its log tells which one fails.
    expect((await shop.sluice('group skip billing --execute')).errors).toMatch(/offsets 3 to 5 .* --offset/)
    const { errors } = await shop.must('group skip billing -p 0 --offset 3 --execute')
    expect(errors).toContain(
      'skips the record at offset 3 of orders-0, which has the key "k3". A copy goes to topic dlq.billing',
    )
    await shop.world.advance('15s')
    expect(application.handled).toEqual(valuesOf(0, 1, 2, 4, 5))
    expect(await shop.json('dlq list')).toMatchObject([
      {
        topic: 'dlq.billing',
        source: 'orders-0@3',
        group: 'billing',
        key: 'k3',
        cause: 'Skipped: An operator skipped the record',
      },
    ])

    application.bad.clear()
    expect((await shop.must('dlq resend dlq.billing --execute')).errors).toContain(
      '1 dead letter to topic orders; these groups will get them: billing',
    )
    await shop.world.advance('5s')
    expect(application.handled).toEqual(valuesOf(0, 1, 2, 4, 5, 3))
    expect((await shop.must('consume orders --offset 6 -f %p,%k,%h')).output).toBe('0,k3,trace=t')
    expect((await shop.must('status')).output).toMatch(/^Healthy\n/)
  })
})

describe('a skip', () => {
  it('changes nothing in a dry run, after a refusal, or if the group is not failing', async () => {
    await using shop = await startWithMember()
    expect((await shop.sluice('group skip g --execute')).errors).toContain(
      'group g is not failing at a record',
    )
    expect((await shop.must('group skip g -p 0 --offset 3 --dry-run')).output).toBe(
      'Would skip 1 record of orders-0, up to offset 3\n',
    )
    expect(await shop.sluice('group skip g -p 0 --offset 3', person('n'))).toMatchObject({ exitCode: 5 })
    expect((await shop.sluice('group skip g -p 0 --offset 6 --execute')).errors).toContain(
      'no unread record at offset 6',
    )
    expect((await shop.sluice('group skip g -p 1 --offset 0 --execute')).errors).toContain(
      'no unread record at offset 0',
    )
    expect(await offsetOf(shop, 'g')).toBe(3)
    expect((await shop.must('topic list')).output).not.toContain('dlq')
  })

  it('judges by the latest attempt which record fails', async () => {
    await using shop = await startShop()
    await shop.write(1)
    shop.startApplication({ bad: ['v0'] })
    await shop.world.advance('15s')
    expect((await shop.must('group skip billing --dry-run')).output).toContain('up to offset 0')

    await shop.write(5, {}, 1)
    await shop.world.advance('5s')
    expect((await shop.sluice('group skip billing --execute')).errors).toContain('one of the offsets 0 to 5')
  })

  it('copies every record up to its offset, and does nothing the second time', async () => {
    await using shop = await startWithMember()
    expect((await shop.must('group skip g -p 0 --offset 4 --execute')).errors).toContain(
      'and 1 earlier record that it has not committed',
    )
    expect((await shop.must('group skip g -p 0 --offset 4 --execute')).output).toBe(
      'Group g is already past offset 4 of orders-0\n',
    )
    expect(await shop.values('dlq.g')).toEqual(valuesOf(3, 4))
    expect(await offsetOf(shop, 'g')).toBe(5)
  })

  it('outlasts late commits, but not a seek or a reset', async () => {
    await using shop = await startWithMember()
    await shop.must('group skip g -p 0 --offset 3 --execute')
    expect(await shop.state()).toMatchObject({ state: 'PreparingRebalance', members: 1 })
    for (const offset of [3, 4, 1]) await shop.memberCommit(offset)
    await shop.rejoin()
    await shop.memberCommit(3)
    expect(await offsetOf(shop, 'g')).toBe(4)

    await shop.memberCommit(1)
    expect(await offsetOf(shop, 'g')).toBe(1)
  })

  it('can be undone by a reset', async () => {
    await using shop = await startShop()
    await shop.write(6)
    await shop.commit('billing', 3)
    await shop.must('group skip billing -p 0 --offset 3 --execute')
    await shop.must('group reset billing --offsets orders:0=3 --execute')
    expect(await offsetOf(shop)).toBe(3)
  })

  it('keeps a cooperative owner in its group', async () => {
    await using shop = await startWithMember({}, 'cooperative-sticky')
    await shop.must('group skip g -p 0 --offset 3 --execute')
    expect(await shop.state()).toMatchObject({ members: 1 })
  })

  it('reaches the member also if the coordinator restarts first', async () => {
    await using shop = await startWithMember()
    await shop.must('group skip g -p 0 --offset 3 --execute')
    await shop.world.restart(1)
    expect(await shop.state()).toMatchObject({ state: 'PreparingRebalance' })
    await shop.memberCommit(3)
    expect(await offsetOf(shop, 'g')).toBe(4)
  })

  it.each(['CreateTopics', 'Produce', 'MoveGroup'])('loses and repeats nothing if %s fails', async (api) => {
    await using shop = await startWithMember()
    shop.world.fail(api, { code: 'POLICY_VIOLATION', times: 1 })
    expect(await shop.sluice('group skip g -p 0 --offset 3 --execute')).toMatchObject({ exitCode: 1 })
    expect(await offsetOf(shop, 'g')).toBe(3)

    await shop.must('group skip g -p 0 --offset 3 --execute')
    expect(await shop.values('dlq.g')).toEqual(valuesOf(3))
    expect(await offsetOf(shop, 'g')).toBe(4)
  })

  it('is refused for records that were not copied', async () => {
    await using shop = await startWithMember()
    const [{ topicId }] = await shop.world.settled(shop.client.admin.describeTopics(['orders']))
    const refusal = ({ topicId: id = topicId, ...move }) => {
      const partitions = [{ partition: 0, fromOffset: 3n, toOffset: 4n, ...move }]
      const request = { groupId: 'g', isSkip: true, topics: [{ topic: 'orders', topicId: id, partitions }] }
      return shop.world.settled(requestMove(shop.world.client(), request)).catch(({ message }) => message)
    }
    expect(await refusal({ fromOffset: 4n, toOffset: 5n })).toContain('has moved back to offset 3')
    expect(await refusal({ topicId: 'other' })).toContain('has been deleted')
    expect(await refusal({ toOffset: 2n })).toContain('cannot be passed')

    const transaction = await shop.world.settled(
      shop.client.producer({ transactionalId: 't' }).beginTransaction(),
    )
    await shop.world.settled(
      transaction.sendOffsets([{ topic: 'orders', partition: 0, offset: 6 }], { groupId: 'g' }),
    )
    expect(await refusal({})).toContain('An open transaction')
    expect(await offsetOf(shop, 'g')).toBe(3)
  })

  it('keeps a record that fitted only compressed, for ever', async () => {
    await using shop = await startShop()
    const value = 'x'.repeat(3_000_000)
    await shop.world.settled(
      shop.client.producer({ compression: 'gzip' }).send('orders', { value, partition: 0 }),
    )
    await shop.commit('a b/ü', 0)
    const [{ deadLetterTopic }] = JSON.parse(
      (await shop.must(['group', 'skip', 'a b/ü', '-p', '0', '--offset', '0', '-o', 'json', '--execute']))
        .output,
    )
    await shop.world.advance('30d')
    await shop.must(`dlq resend ${deadLetterTopic} --execute`)
    expect(await shop.values('orders')).toEqual([value])
  })
})

describe('dead letters', () => {
  /** Offsets 0 to `count` - 1 of dlq.g are those of orders-0. */
  async function startWithLetters(count: number) {
    const shop = await startShop()
    await shop.write(count)
    await shop.commit('g', 0)
    await shop.must(`group skip g -p 0 --offset ${count - 1} --execute`)
    return Object.assign(shop, { resent: async () => (await shop.values('orders')).slice(count) })
  }

  it('are each sent once, in any order and however often', async () => {
    await using shop = await startWithLetters(6)
    await shop.must('dlq resend dlq.g --offset 4,1 --execute')
    expect((await shop.must('dlq resend dlq.g --offset 1,2 --execute')).errors).toContain(
      '1 dead letter left out: sent before',
    )
    expect((await shop.json('dlq list dlq.g')).map(({ offset }) => offset)).toEqual([0, 3, 5])
    await shop.must('dlq resend dlq.g --execute')
    expect((await shop.must('dlq resend dlq.g --execute')).output).toBe(
      'Sent 0 dead letters of dlq.g again\n',
    )

    expect(await shop.resent()).toEqual(valuesOf(1, 4, 2, 0, 3, 5))
    expect((await shop.json('dlq list --all')).map(({ sent }) => sent)).toEqual(Array(6).fill(true))
    expect((await shop.json('group list')).map(({ group }) => group)).toContain('g')
    expect((await shop.must('group list')).output).not.toContain('sluice-resend')
  })

  it('are sent once by two commands at a time', async () => {
    await using shop = await startWithLetters(50)
    await Promise.all([shop.sluice('dlq resend dlq.g --execute'), shop.sluice('dlq resend dlq.g --execute')])
    await shop.must('dlq resend dlq.g --execute')
    expect(await shop.resent()).toHaveLength(50)
  })

  it.each(['Produce', 'TxnOffsetCommit', 'EndTxn'])('are sent once after %s has failed', async (api) => {
    await using shop = await startWithLetters(3)
    shop.world.fail(api, { code: 'POLICY_VIOLATION', times: 1 })
    expect(await shop.sluice('dlq resend dlq.g --execute')).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining('Repeat the command'),
    })
    await shop.must('dlq resend dlq.g --execute')
    expect(await shop.resent()).toEqual(valuesOf(0, 1, 2))
  })

  it('go to another topic, which must exist', async () => {
    await using shop = await startWithLetters(2)
    expect((await shop.sluice('dlq resend dlq.g --to typo --execute')).errors).toContain(
      'topic typo does not exist',
    )
    expect((await shop.sluice('dlq resend dlq.g --offset 9 --execute')).errors).toContain(
      'no letter at offset 9',
    )
    expect((await shop.must('dlq resend dlq.g --to other --dry-run')).errors).toContain(
      'no group that you can see reads it',
    )
    await shop.must('dlq resend dlq.g --to other --execute')
    expect({ other: await shop.values('other'), orders: await shop.resent() }).toEqual({
      other: valuesOf(0, 1),
      orders: [],
    })
  })

  it('start again in a topic that is created anew', async () => {
    await using shop = await startWithLetters(2)
    await shop.must('dlq resend dlq.g --execute')
    await shop.must('topic delete dlq.g --execute')
    await shop.must('group skip g -p 0 --offset 2 --execute')
    expect(await shop.json('dlq list')).toMatchObject([{ offset: 0, source: 'orders-0@2' }])
  })

  it("are read in Kafka's formats too, but lead into no service's topic", async () => {
    await using shop = await startShop()
    const letter = (value: string, prefix: string, fields: object) => ({
      value,
      headers: {
        own: 'h',
        ...Object.fromEntries(
          Object.entries({ topic: 'orders', partition: '1', offset: '7', ...fields }).map(([name, text]) => [
            prefix + name,
            text,
          ]),
        ),
      },
    })
    await shop.world.settled(
      shop.client
        .producer()
        .send('other', [
          letter('share', '__dlq.errors.', { group: 'mailers', message: 'Offset rejected by client.' }),
          letter('connect', '__connect.errors.', { 'exception.message': 'bad\u001b[0m' }),
          letter('forged', '__dlq.errors.', { topic: '_schemas' }),
          { value: 'plain' },
        ]),
    )
    expect((await shop.json('dlq list other')).map(({ cause }) => cause)).toEqual([
      'Offset rejected by client.',
      'bad\u001b[0m',
      '',
      null,
    ])
    expect((await shop.must('dlq list other')).output).not.toContain('\u001b')
    expect((await shop.must('dlq resend other --execute')).errors).toContain('2 dead letters left out')
    expect((await shop.must('consume orders -f %p,%v,%h;')).output).toBe('1,share,own=h;1,connect,own=h;')
  })

  it('of a job queue and of client.process are listed with their cause, and handled once sent again', async () => {
    await using shop = await startShop()
    const { client, world } = shop
    const done = []
    let isBroken = true
    const handler =
      (name: string) =>
      async ({ offset, value }) => {
        if (isBroken) throw new RangeError('no such customer')
        done.push(`${name} ${value} at ${offset}`)
      }
    await shop.write(1)
    void client.work({ groupId: 'queue', topics: ['orders'] }, handler('queue'))
    void client.process({ groupId: 'loop', topics: ['orders'], deadLetter: 'dlq.loop' }, handler('loop'))
    await world.advance('2h')
    // The leap has ended their sessions.
    await world.advance('20s')
    expect(await shop.json('dlq list')).toMatchObject([
      {
        topic: 'dlq.loop',
        source: 'orders-0@0',
        key: 'k0',
        group: 'loop',
        cause: 'RangeError: no such customer',
      },
      {
        topic: 'dlq.queue',
        source: 'orders-0@0',
        key: 'k0',
        group: 'queue',
        cause: expect.stringMatching(/^Exhausted: /),
      },
    ])

    isBroken = false
    expect((await shop.must('dlq resend dlq.queue --execute')).errors).toContain('will get them: loop, queue')
    await world.advance('10s')
    expect(done.sort()).toEqual(['loop v0 at 1', 'queue v0 at 1'])
  })
})
