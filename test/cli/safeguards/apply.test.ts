/** `sluice apply` with the file of one team. */
import { expect, it } from 'vitest'
import { applyIn, exportOf, PASSWORD, planIn } from '../apply/support.ts'
import { person, startShop, undoCommands } from './support.ts'

const SHOP = `topics: [{ name: shop.cart }]
users: [{ name: shop, password: "${PASSWORD}" }]
acls: [{ principal: shop, topic: orders, operations: [read] }]
quotas: [{ user: shop, produce: 1MB }]
...
`

async function startTeams() {
  const shop = await startShop()
  await shop.must('topic create shop.old')
  for (const user of ['billing', 'shop-old']) {
    await shop.must(`user create ${user}`, 'secret')
    await shop.must(`acl add ${user} --consumer --topic shop.old`)
    await shop.must(`quota set --user ${user} --consume 1MB`)
  }
  await shop.must('acl add * --operation describe --topic shop.old')
  await shop.must('quota set --default-user --consume 1MB')
  await shop.must('quota set --client-id shop-web --consume 1MB')
  return shop
}

it('prunes only what --only matches', async () => {
  const { world } = await startTeams()
  const plan = await planIn(world, SHOP, '--prune --only shop* --execute --delete-topic shop.old')
  const deleted = plan.filter((row) => row.startsWith('delete')).join('\n')
  for (const name of [
    'user shop-old',
    'acl User:shop-old',
    'quota user shop-old',
    'client id shop-web',
    'topic shop.old',
  ])
    expect(deleted).toContain(name)
  expect(deleted).not.toMatch(/billing|default|User:\*|topic orders/)
})

it('refuses the entries outside --only, and changes nothing', async () => {
  const { world } = await startTeams()
  const before = await exportOf(world)
  const file = SHOP.replace('quotas: [', 'quotas: [{ defaultUser: true, produce: 1MB }, ')
  const { exitCode, errors } = await applyIn(world, file, '--only billing --only web --execute')
  expect([exitCode, errors.match(/^c.yaml:\d: .* is outside --only billing, web/gm).length]).toEqual([1, 5])
  expect(await exportOf(world)).toBe(before)
})

it("deletes another team's user only if a person types its name, and warns a script", async () => {
  const { world } = await startTeams()
  const before = await exportOf(world)
  const flags = '--prune --execute --delete-user shop-old --json'
  const terminal = person('y')
  expect((await applyIn(world, SHOP, flags, terminal)).exitCode).toBe(5)
  expect(terminal.questions).toEqual([expect.stringContaining('Type billing')])
  expect(await exportOf(world)).toBe(before)

  const { errors, exitCode } = await applyIn(world, SHOP, '--prune --execute')
  expect(errors).toContain('Warning: user billing can no longer log in')
  expect(errors).toContain('Warning: User:billing loses 2 ACLs\n')
  expect(errors).toMatch(/from topic orders, this deletes 20 records .*6 by group billing/)
  expect([exitCode, await exportOf(world, 'users')]).toEqual([0, expect.not.stringContaining('billing')])
})

it('asks only for the name of a topic, if that is all that it destroys', async () => {
  const { world } = await startShop()
  const terminal = person('orders')
  await applyIn(world, 'topics: []\n...\n', '--prune --execute', terminal)
  expect([terminal.questions.length, await exportOf(world, 'topics')]).toEqual([
    1,
    expect.not.stringContaining('orders'),
  ])
})

it('asks before it lowers a retention, and prints the reversal of configs, ACLs and quotas', async () => {
  const { world, must, sluice } = await startTeams()
  await must('topic alter orders --set segment.ms=1d')
  await world.advance(1_000)
  const before = await exportOf(world)
  const file = `topics: [{ name: orders, configs: { retention.ms: 7 } }]
acls: [{ principal: billing, topic: orders, roles: [producer] }]
quotas: [{ user: billing, consume: 2MB, produce: 1MB }]
...
`
  const refused = await applyIn(world, file.replace(/^(acls|quotas).*\n/gm, ''), '', person('no'))
  expect(refused.errors).toMatch(
    /retention.ms=7 means 7 ms.*this deletes up to 20 records.*Nothing was changed/s,
  )

  const { errors } = await applyIn(world, file, '--prune --execute')
  expect(await exportOf(world)).not.toBe(before)
  for (const undo of undoCommands(errors)) expect((await sluice(undo, person('y'))).exitCode).toBe(0)
  expect(await exportOf(world)).toBe(before)
})

it('applies after a yes, and says first that it replaces a password', async () => {
  const { world } = await startShop()
  expect((await applyIn(world, SHOP, '--reset-passwords', person('y'))).errors).toMatch(
    /^Applied \d+ changes/m,
  )
  expect((await applyIn(world, SHOP, '--reset-passwords', person('n'))).errors).toMatch(
    /user shop can no longer log in.*Nothing was changed/s,
  )
})

it('refuses --delete-user without --prune', async () => {
  const { world } = await startShop()
  expect((await applyIn(world, SHOP, '--delete-user x')).errors).toBe('sluice: --delete-user needs --prune\n')
})
