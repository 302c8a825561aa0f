/** `sluice group reset` and `sluice group list`. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('rejects an unknown partition', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { errors, exitCode } = await sluiceIn(world, 'group reset team -t orders --to latest -p 7')
  expect({ errors, exitCode }).toEqual({ errors: 'sluice: topic orders has no partition 7\n', exitCode: 1 })
})

it('accepts a date or milliseconds, even close to 1970', async () => {
  const records = { orders: [100, 200, 300].map((timestampMs) => ({ value: 'x', timestampMs })) }
  const topics = [{ name: 'orders', configs: { 'retention.ms': -1 } }]
  await using world = await startSimulation({ topics, records })
  const offsetAt = async (time: string) => {
    const { output } = await sluiceIn(world, `group reset team -t orders --to time --value ${time} -o json`)
    return JSON.parse(output)[0].offset
  }
  expect(await offsetAt('1970-01-01T00:00:00Z')).toBe(0)
  expect(await offsetAt('150')).toBe(1)
  expect(await offsetAt('1970-01-01T00:00:00.201Z')).toBe(2)
})

it('lists groups while a coordinator is loading', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  world.fail('ListGroups', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1 })
  expect(await sluiceIn(world, 'group list -o json')).toMatchObject({ output: '[]\n', exitCode: 0 })
})

it('rejects a date without a year', async () => {
  await using world = await startSimulation({ topics: ['orders'], records: { orders: ['a', 'b'] } })
  expect(await sluiceIn(world, 'group reset team -t orders --to time --value -1')).toMatchObject({
    errors: 'sluice: "-1" is neither a date nor milliseconds since 1970\n',
    output: '',
    exitCode: 1,
  })
})
