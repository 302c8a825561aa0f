/**
 * A workload whose every consistent state is easy to recognize, and the check of a restored copy.
 *
 * - Teller T's transfer N is one transaction: a debit in `ledger-0`, a credit in `ledger-1`, the key T in the compacted
 *   `tellers`, a key that replaces the key of transfer N - 1 there, and the offset N + 1 of the group `teller-T`.
 * - `events` has consecutive numbers, and the group `audit` commits each offset as soon as it is acknowledged.
 */
import assert from 'node:assert/strict'
import { Client } from '../../../../src/client/client.ts'
import { pause } from '../../../../src/runtime/scheduling/waiting.ts'

const TELLERS = ['a', 'b']
const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': '300',
  'delete.retention.ms': '500',
  'min.cleanable.dirty.ratio': '0.01',
}

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index)

export class Bank {
  /** When each event and each teller's transfer was acknowledged, by its number. */
  acknowledged = { events: [], a: [], b: [] }
  #isStopped = false
  #loops = []

  constructor(stage) {
    this.stage = stage
    this.random = stage.simulation.random.stream('bank')
  }

  async start() {
    const { admin, run } = this.stage
    await run(
      admin.createTopics([
        { name: 'ledger', partitions: 2 },
        { name: 'events', partitions: 1, configs: { 'segment.ms': '1000' } },
        { name: 'tellers', partitions: 1, configs: COMPACTED },
      ]),
    )
    this.#loops = [
      ...TELLERS.map((teller) => this.#supervise(teller, (client) => this.#transfer(client, teller))),
      this.#supervise('events', (client) => this.#emit(client)),
    ]
  }

  stop() {
    this.#isStopped = true
    return Promise.all(this.#loops)
  }

  /** Starts the application again after any error. It then reads where it was. */
  async #supervise(name: string, work) {
    for (let life = 0; !this.#isStopped; life++) {
      const process = this.stage.simulation.clientProcess(`${name}-${life}`)
      await work(new Client(process.cluster)).catch(() => pause(this.stage.clock, 300))
      process.kill()
    }
  }

  async #transfer(client, teller: string) {
    const { clock } = this.stage
    const groupId = `teller-${teller}`
    const producer = client.producer({ transactionalId: groupId })
    await producer.initTransactions()
    const [committed] = await client.admin.listGroupOffsets(groupId, { requireStable: true })
    for (let number = committed?.offset ?? 0; !this.#isStopped;) {
      const transaction = await producer.beginTransaction()
      await transaction.send('ledger', { partition: 0, key: teller, value: String(number) })
      await pause(clock, this.random.below(800))
      await Promise.all([
        transaction.send('ledger', { partition: 1, key: teller, value: String(number) }),
        transaction.send('tellers', [
          { key: teller, value: String(number) },
          { key: `${teller}-${number}`, value: 'x'.repeat(400) },
          { key: `${teller}-${number - 1}`, value: null },
        ]),
        transaction.sendOffsets([{ topic: 'ledger', partition: 0, offset: number + 1 }], { groupId }),
      ])
      if (this.random.chance(0.15)) await transaction.abort()
      else {
        await transaction.commit()
        this.acknowledged[teller][number++] = clock.wallMs()
      }
    }
  }

  async #emit(client) {
    const { clock } = this.stage
    const producer = client.producer()
    while (!this.#isStopped) {
      const number = this.acknowledged.events.push(undefined) - 1
      const { offset } = await producer.send('events', { value: String(number) })
      this.acknowledged.events[number] = clock.wallMs()
      await client.admin.alterGroupOffsets('audit', [{ topic: 'events', partition: 0, offset: offset + 1 }])
      if (this.random.chance(0.1) && offset > 10)
        await client.admin.deleteRecords([{ topic: 'events', partition: 0, offset: offset - 10 }])
      await pause(clock, this.random.chance(0.5) ? 0 : this.random.below(600))
    }
  }

  /** `restored` is the stage of a cluster that was restored from a point of `timeMs`. */
  async check(restored, timeMs: number) {
    const offsetOf = async (group) =>
      (await restored.run(restored.admin.listGroupOffsets(group)))[0]?.offset ?? 0
    // The nodes' clocks drift by up to 0.1 %.
    const isBefore = (acknowledgedMs) => acknowledgedMs < timeMs - 200
    const [debits, credits] = await restored.read('ledger')
    const [tellers] = await restored.read('tellers')
    const table = new Map(tellers.records.map(({ key, value }) => [key, value]))

    for (const teller of TELLERS) {
      const count = await offsetOf(`teller-${teller}`)
      const numbersIn = ({ records }) =>
        records.filter(({ key }) => key === teller).map(({ value }) => Number(value))
      assert.deepEqual(
        numbersIn(debits),
        range(0, count),
        'whole transactions: the debits and the group differ',
      )
      assert.deepEqual(
        numbersIn(credits),
        range(0, count),
        'whole transactions: the credits and the group differ',
      )
      assert.deepEqual(
        [
          table.get(teller),
          [...table.keys()].filter((key) => key.startsWith(`${teller}-`) && table.get(key) !== null),
        ],
        count === 0 ? [undefined, []] : [String(count - 1), [`${teller}-${count - 1}`]],
        'compacted state: the table and the group differ',
      )
      assert.ok(
        this.acknowledged[teller].findLastIndex(isBefore) < count,
        'nothing lost: a transfer is missing',
      )
    }

    const [events] = await restored.read('events')
    assert.ok((await offsetOf('audit')) <= events.endOffset, 'offsets within the data: the group is ahead')
    assert.deepEqual(
      events.records.map(({ offset }) => offset),
      range(events.startOffset, events.endOffset),
      'nothing lost: an offset is missing',
    )
    const numbers = events.records.map(({ value }) => Number(value))
    const newest = this.acknowledged.events.findLastIndex(isBefore)
    assert.ok(
      newest < 0 || numbers.length === 0 || Math.max(...numbers) >= newest,
      'nothing lost: an event is missing',
    )
  }
}
