/** A forwarded request of a transaction acts once, and never on the producer's next transaction. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { PeerConnection } from '../../../src/broker/peers/peer-connection.ts'
import { endTxn } from '../../../src/protocol/messages/end-txn.ts'
import { forwardingCluster } from './support.ts'

/** Cuts the link to the coordinator just as node 4 sends the first EndTxn there. */
function delayEndTxn({ links }) {
  const { request } = PeerConnection.prototype
  const spy = vi.spyOn(PeerConnection.prototype, 'request').mockImplementation(function (api, body, ...rest) {
    if ((body.apiKey ?? api.key) === endTxn.key) {
      links.cut('node-4', 'node-2')
      spy.mockRestore()
    }
    return request.call(this, api, body, ...rest)
  })
  onTestFinished(() => spy.mockRestore())
}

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
    first.disconnect()
    await simulation.pass(50)
    simulation.links.heal()
    await simulation.pass(2_000)
    expect(await read()).toEqual(['a'])
  })
})
