/** A forwarded request of a transaction acts once, and never on the producer's next transaction. */

import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { LATE_COPY_MS, LateCopies } from '../../../src/broker/forwarding/late-copies.ts'
import { PeerConnection } from '../../../src/broker/peers/peer-connection.ts'
import { endTxn } from '../../../src/protocol/messages/end-txn.ts'
import { forwardingCluster } from './support.ts'

/** Cuts node 4's links just as it sends the first EndTxn to the coordinator. */
function delayEndTxn({ links }, nodes = ['node-2']) {
  const { request } = PeerConnection.prototype
  const spy = vi.spyOn(PeerConnection.prototype, 'request').mockImplementation(function (api, body, ...rest) {
    if ((body.apiKey ?? api.key) === endTxn.key) {
      for (const node of nodes) links.cut('node-4', node)
      spy.mockRestore()
    }
    return request.call(this, api, body, ...rest)
  })
  onTestFinished(() => spy.mockRestore())
}

it('remembers a producer for as long as a sender may repeat its request', () => {
  const clock = { nowMs: LATE_COPY_MS - 1, monotonicMs: () => clock.nowMs }
  const copies = new LateCopies(clock)
  const judgeTwice = (name: string, waitedMs: number) =>
    [0, 1].map(() => copies.judge(name, { requestId: `${waitedMs}`, waitedMs, claim: 'c' }))
  copies.onClientRequest('earlier')
  clock.nowMs += LATE_COPY_MS - 1
  copies.onClientRequest('payments')
  clock.nowMs += LATE_COPY_MS - 2
  copies.onClientRequest('later')
  expect({
    overtaken: judgeTwice('payments', LATE_COPY_MS - 1),
    tooOld: judgeTwice('unknown', LATE_COPY_MS),
    other: judgeTwice('other', LATE_COPY_MS - 1),
    newer: judgeTwice('payments', LATE_COPY_MS - 3),
  }).toEqual({
    overtaken: ['late', 'late'],
    tooOld: ['late', 'late'],
    other: ['unclaimed', 'admitted'],
    newer: ['unclaimed', 'admitted'],
  })
})

describe.each([
  ['a gateway', 'app'],
  ['a shared address', 'app;sluice.address=localhost:19092'],
])('through %s', (_path, clientId) => {
  /** Node 2 coordinates. The open transaction has gone through node 4, which leads nothing. */
  async function inTransaction() {
    const cluster = await forwardingCluster({ extraBrokers: 1, defaultClientId: clientId })
    const { connect, run, move } = cluster
    const direct = (node: number) => connect(node, 'app')
    const transaction = await cluster.transactional('payments', direct)
    await move([2, 3, 1], 0, '__transaction_state')
    const first = connect(4)
    expect(await run(transaction.begin(first))).toBe('NONE')
    return { ...cluster, ...transaction, first }
  }

  describe.each([
    ['the coordinator', 2],
    ['a third node', 1],
  ])('with the next transaction at %s', (_where, node) => {
    it.each([
      ['before', 0],
      ['after', 5_000],
    ])('a delayed EndTxn is refused %s its dead sender is fenced', async (_when, waitMs) => {
      const { connect, run, simulation, read, batch, begin, end, first } = await inTransaction()
      // The kernel of a killed node delivers its last request when the link heals.
      delayEndTxn(simulation)
      const lost = end(true, first).catch(({ kind }) => kind)
      await simulation.pass(100)
      simulation.node(4).kill()
      expect(await run(lost)).toBe('closed')

      const second = connect(node)
      expect(await run(end(true, second))).toBe('NONE')
      await simulation.pass(waitMs)
      expect(await run(begin(second))).toBe('NONE')
      await run(second.send('aborted', { ...batch, baseSequence: 0 }))
      simulation.links.heal()
      await simulation.pass(2_000)
      expect(await run(end(false, second))).toBe('NONE')
      expect(await read()).toEqual([])
    })
  })

  it.each([1_500, 4_000])(
    'a live sender that was cut off for %i ms does not repeat its EndTxn',
    async (cutMs) => {
      const { connect, run, timed, simulation, read, batch, begin, end, first } = await inTransaction()
      // The balancer's reset is lost too, so node 4 takes its client for connected.
      delayEndTxn(simulation, ['node-1', 'node-2', 'node-3'])
      const late = end(true, first).catch(({ kind }) => kind)
      await simulation.pass(cutMs)

      const second = connect(2)
      expect(await run(end(true, second))).toBe('NONE')
      expect(await run(begin(second))).toBe('NONE')
      await run(second.send('aborted', { ...batch, baseSequence: 0 }))
      simulation.links.heal()
      const { result, ms } = await timed(late)
      expect({ result, isPrompt: ms < 3_000 }).toEqual({
        result: 'COORDINATOR_NOT_AVAILABLE',
        isPrompt: true,
      })
      expect(await run(end(false, second))).toBe('NONE')
      expect(await read()).toEqual([])
    },
  )

  it('an EndTxn whose response is lost is repeated', async () => {
    const { run, timed, simulation, read, batch, end, first } = await inTransaction()
    await run(first.send('a', { ...batch, baseSequence: 0 }))
    const { request } = PeerConnection.prototype
    const spy = vi.spyOn(PeerConnection.prototype, 'request').mockImplementation(async function (
      api,
      body,
      ...rest
    ) {
      if (body.apiKey !== endTxn.key) return request.call(this, api, body, ...rest)
      spy.mockRestore()
      await request.call(this, api, body, ...rest)
      this.close()
      throw new Error('the response was lost')
    })
    onTestFinished(() => spy.mockRestore())
    const { result, ms } = await timed(end(true, first))
    expect({ result, isPrompt: ms < 100 }).toEqual({ result: 'NONE', isPrompt: true })
    await simulation.pass(100)
    expect(await read()).toEqual(['a'])
  })

  it('an EndTxn whose coordinator freezes is sent to the next one', async () => {
    const { run, simulation, read, batch, end, first } = await inTransaction()
    await run(first.send('a', { ...batch, baseSequence: 0 }))
    simulation.node(2).freeze(Number.MAX_SAFE_INTEGER)
    expect(await run(end(true, first))).toBe('NONE')
    expect(await read()).toEqual(['a'])
  })

  it('an EndTxn is delivered although its client has disconnected meanwhile', async () => {
    const { run, simulation, read, batch, end, first } = await inTransaction()
    await run(first.send('a', { ...batch, baseSequence: 0 }))
    delayEndTxn(simulation)
    void end(true, first).catch(({ kind }) => kind)
    await simulation.pass(50)
    first.drop()
    await simulation.pass(50)
    simulation.links.heal()
    await simulation.pass(2_000)
    expect(await read()).toEqual(['a'])
  })
})
