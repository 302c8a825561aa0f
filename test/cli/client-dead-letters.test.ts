/** The dead letters of `client.process`, in virtual time. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('are kept for good, and reach only their own group through its retry topic', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a'] } })
  const client = new Client(world.client())
  const stop = new AbortController()
  const handled = []
  let isFixed = false
  const options = { groupId: 'billing', topics: ['orders'], retry: { delaysMs: [100] }, deadLetter: 'dead' }
  const running = client.process({ ...options, signal: stop.signal }, ({ topic, offset, value }) => {
    if (!isFixed) throw new Error('refused')
    handled.push(`${topic}@${offset} ${value}`)
  })
  await world.advance('10s')

  const [{ configs }] = await world.settled(client.admin.describeConfigs([{ type: 'topic', name: 'dead' }]))
  expect(configs['retention.ms'].value).toBe('-1')

  isFixed = true
  expect((await sluiceIn(world, 'dlq resend dead --to billing.retry.1 --execute')).exitCode).toBe(0)
  await world.advance('10s')
  expect(handled).toEqual(['orders@0 a'])
  const ends = await world.settled(client.admin.listOffsets(['orders', 'dead'], 'latest'))
  expect(ends.map(({ offset }) => offset)).toEqual([1, 1])

  stop.abort()
  await world.settled(running)
})
