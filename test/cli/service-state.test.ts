/** The CLI hides the services' topics and groups from people, and asks before it deletes them. */
import { expect, it } from 'vitest'
import { serviceOfGroup, serviceOfTopic } from '../../src/admin-tools/service-state.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

const TOPICS = ['_schemas', '_sluice-sql-default_--commands', 'connect-configs', 'orders']
const QUERY_GROUP = '_sluice-sql-default_--query.Q.1'

const person = (typed: string) => ({ outputIsTerminal: true, readLine: async () => typed })
const firstColumn = ({ output }) => output.match(/^\S+/gm).slice(1)
const listed = async (world, noun: string) =>
  JSON.parse((await sluiceIn(world, `${noun} list -o json`)).output).map((row) => row[noun])

it('knows the services by their names and protocols, but not a user with a similar name', () => {
  expect(['_schemas2', 'connect-orders', 'sluice', 'orders.internal'].map(serviceOfTopic)).toEqual(
    Array(4).fill(null),
  )
  expect(serviceOfTopic('sluice-mirror-origins')).toBe('a mirror')
  expect(serviceOfGroup({ groupId: 'billing', protocolType: 'connect' })).toBe('Connect')
  expect(serviceOfGroup({ groupId: 'connect-archive', protocolType: 'consumer' })).toBe(null)
})

it('hides their topics in a table, but not in JSON or when they are named', async () => {
  await using world = await startSimulation({ topics: TOPICS })
  const atTerminal = await sluiceIn(world, 'topic list', undefined, { errorIsTerminal: true })
  expect(firstColumn(atTerminal)).toEqual(['orders'])
  expect(atTerminal.errors).toBe('--internal also shows 3 topics of the services.\n')
  expect(firstColumn(await sluiceIn(world, 'topic list _schemas'))).toEqual(['_schemas'])
  expect(firstColumn(await sluiceIn(world, 'topic list --internal'))).toEqual(expect.arrayContaining(TOPICS))
  expect(await listed(world, 'topic')).toEqual(TOPICS)
})

it('deletes their topics for a person who types the name, and with --execute', async () => {
  await using world = await startSimulation({ topics: TOPICS })
  const refused = await sluiceIn(world, 'topic delete orders _schemas', undefined, person('y'))
  expect(refused).toMatchObject({
    exitCode: 5,
    errors: expect.stringContaining('state of the Schema Registry'),
  })
  expect(await listed(world, 'topic')).toEqual(TOPICS)

  await sluiceIn(world, 'topic delete -r .* --execute')
  await sluiceIn(world, 'topic delete _schemas', undefined, person('_schemas'))
  expect(await sluiceIn(world, 'topic delete connect-configs --execute')).toMatchObject({
    exitCode: 0,
    errors: 'Warning: topic connect-configs holds the state of Connect\n',
  })
  expect(await listed(world, 'topic')).toEqual(['_sluice-sql-default_--commands'])
})

it('treats their groups alike', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  for (const group of ['billing', QUERY_GROUP])
    await sluiceIn(world, `group reset ${group} --topic orders --to earliest --execute`)
  expect(firstColumn(await sluiceIn(world, 'group list'))).toEqual(['billing'])

  await sluiceIn(world, `group delete ${QUERY_GROUP}`, undefined, person('yes'))
  expect(await listed(world, 'group')).toEqual([QUERY_GROUP, 'billing'])
  await sluiceIn(world, `group delete ${QUERY_GROUP}`, undefined, person(QUERY_GROUP))
  expect(await listed(world, 'group')).toEqual(['billing'])
})
