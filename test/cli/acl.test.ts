/** `sluice acl`. */

import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { person } from './safeguards/support.ts'
import { sluiceIn } from './simulated-terminal.ts'

const configs = { 'authorizer.class.name': 'StandardAuthorizer', 'super.users': 'User:ANONYMOUS' }

it('adds, lists and removes ACLs', async () => {
  await using world = await startSimulation({ configs })
  const list = async (flags = ''): Promise<string[]> =>
    JSON.parse((await sluiceIn(world, `acl list -o json${flags}`)).output).map((row: object) =>
      Object.values(row).join(' '),
    )
  await sluiceIn(world, 'acl add alice --consumer --topic ord --group g --prefix')
  await sluiceIn(world, 'acl add * --topic orders --operation Write --deny --host ::1')
  await sluiceIn(world, 'acl add User:bob --cluster --operation describe,alter-configs')
  expect(await list(' alice --topic orders')).toEqual([
    'User:* DENY WRITE Topic LITERAL orders 0:0:0:0:0:0:0:1',
    'User:alice ALLOW DESCRIBE Topic PREFIXED ord *',
    'User:alice ALLOW READ Topic PREFIXED ord *',
  ])
  await sluiceIn(world, 'acl remove alice --consumer --topic ord --prefix --execute')
  await sluiceIn(world, 'acl remove * --topic orders --operation write --deny --host ::1 --execute')
  await sluiceIn(world, 'acl remove bob --all --execute')
  expect(await list()).toEqual(['User:alice ALLOW READ Group PREFIXED g *'])
})

it('explains a denial with the commands that lift it', async () => {
  await using world = await startSimulation({ configs })
  await sluiceIn(world, 'acl add alice --topic orders --producer')
  await sluiceIn(world, 'acl add alice --topic o --prefix --operation write --deny --host 10.0.0.1')
  const check = 'acl check alice --topic orders --group g --producer --consumer --host 10.0.0.1'
  const { output, exitCode } = await sluiceIn(world, check)
  expect([output, exitCode]).toEqual([
    expect.stringContaining('DENY User:alice WRITE on Topic:PREFIXED:o from 10.0.0.1'),
    1,
  ])
  const fixes = output.match(/(?<=^ {2}sluice ).*/gm) ?? []
  expect(fixes).toHaveLength(3)
  for (const fix of fixes) await sluiceIn(world, fix, undefined, person('y'))
  expect((await sluiceIn(world, check)).exitCode).toBe(0)
})

it.each([
  ['super-user', 'ANONYMOUS', configs],
  ['allow-everyone', 'alice', { ...configs, 'allow.everyone.if.no.acl.found': true }],
  ['no-matching-acl', 'alice', configs],
  ['no-authorizer', 'alice', {}],
])('checks by the rule %s', async (rule, user, nodeConfigs) => {
  await using world = await startSimulation({ configs: nodeConfigs })
  const { output } = await sluiceIn(world, `acl check ${user} --topic a --operation read -o json`)
  expect(JSON.parse(output)).toMatchObject([{ rule, allowed: rule !== 'no-matching-acl' }])
})

it('says what is wrong with a command', async () => {
  await using world = await startSimulation({ configs })
  for (const [words, message] of [
    ['add alice --producer', 'name a resource'],
    ['add alice --group g --producer', 'a group needs an operation, or the role consumer'],
    ['add alice --group g --operation write', 'write does not apply to a group'],
    ['add alice --topic * --prefix --producer', 'is no prefix'],
    ['add alice --topic a --producer --deny', 'a deny needs operations'],
    ['remove alice --all', 'no ACL matches'],
  ] as const)
    expect(await sluiceIn(world, `acl ${words}`)).toMatchObject({
      errors: expect.stringContaining(message),
      exitCode: words.startsWith('remove') ? 3 : 1,
    })
})

it.each([
  [{}, 'the cluster has no authorizer'],
  [{ 'authorizer.class.name': 'StandardAuthorizer' }, 'this needs DESCRIBE on the cluster'],
])('says why the cluster refuses (%#)', async (nodeConfigs, message) => {
  await using world = await startSimulation({ configs: nodeConfigs })
  expect((await sluiceIn(world, 'acl list')).errors).toContain(message)
})
