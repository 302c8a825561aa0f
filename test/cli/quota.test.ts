/** `sluice quota`. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

it('sets, lists and removes quotas', async () => {
  await using world = await startSimulation()
  const list = async (flags = '') => JSON.parse((await sluiceIn(world, `quota list -o json${flags}`)).output)
  await sluiceIn(world, 'quota set --user User:alice --produce 1.5MB --consume 1KiB/s')
  await sluiceIn(world, 'quota set --user alice --default-client-id --request 25')
  await sluiceIn(world, 'quota set --default-ip --connections 100')
  expect(await list(' --user alice')).toEqual([
    { user: 'alice', clientId: null, ip: null, quota: 'consumer_byte_rate', value: 1_024 },
    { user: 'alice', clientId: null, ip: null, quota: 'producer_byte_rate', value: 1_500_000 },
    { user: 'alice', clientId: '<default>', ip: null, quota: 'request_percentage', value: 25 },
  ])
  await sluiceIn(world, 'quota remove --user alice')
  await sluiceIn(world, 'quota remove --default-ip --connections')
  expect((await list()).map(({ quota }) => quota)).toEqual(['request_percentage'])
})

it.each([
  ['quota set --produce 1MB', 'name the clients'],
  ['quota set --user a', 'nothing to set'],
  ['quota set --user a --connections 5', 'Invalid configuration key connection_creation_rate'],
  ['quota remove --user a', 'user a has no such quota'],
])('%s fails', async (words, message) => {
  await using world = await startSimulation()
  expect(await sluiceIn(world, words)).toMatchObject({
    errors: expect.stringContaining(message),
    exitCode: words.includes('remove') ? 3 : 1,
  })
})
