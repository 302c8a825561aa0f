/** The passwords that `sluice apply` sets, and the logins that it protects, against a cluster with SASL. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Lockout } from '../../../src/cli/apply/lockout.ts'
import { runProgram } from '../../../src/cli/program.ts'
import { Cluster, createNodeClientWorld } from '../../../src/client/internal.ts'
import { type StartedCluster, startCluster } from '../../../src/embedded/testing.ts'
import { aclOperation, aclResourceType } from '../../../src/protocol/acl-codes.ts'
import { capturingTerminal, streamOf } from '../simulated-terminal.ts'
import { PASSWORD } from './support.ts'

const files = new Map([
  ['/secrets/ada', '\uFEFFfirst\r\n'],
  ['/secrets/all.properties', 'bob=second'],
])
let cluster: StartedCluster
beforeAll(async () => {
  cluster = await startCluster({ users: { admin: 'hunter2' } })
})
afterAll(() => cluster.close())

async function sluiceAs(login: string, words: string, input = '') {
  const [user, password] = login.split(':')
  const properties = `bootstrap.servers=${cluster.bootstrap}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512`
  files.set('login', `${properties}\nsasl.username=${user}\nsasl.password=${password}`)
  const environment = { SLUICE_COMMAND_CONFIG: 'login', SECRET: 'third' }
  const { terminal, result } = capturingTerminal(words, environment, { readInput: () => streamOf(input) })
  const readFile = (path) => (files.has(path) ? Buffer.from(files.get(path)) : null)
  await runProgram({ terminal, world: { ...createNodeClientWorld(), readFile } })
  return result()
}

const canLogIn = async (login) => (await sluiceAs(login, 'topic list')).exitCode === 0

it('sets passwords from each provider, resets them on request, and leaves the caller alone', async () => {
  const apply = (flags, users) =>
    sluiceAs('admin:hunter2', `apply -f - --execute ${flags}`, JSON.stringify({ users }))
  await apply('--prune', [
    { name: 'ada', password: `\${directory:/secrets:ada}` },
    { name: 'bob', password: `\${file:/secrets/all.properties:bob}` },
  ])
  expect([await canLogIn('ada:first'), await canLogIn('bob:second')]).toEqual([true, true])

  const changed = [
    { name: 'ada', password: PASSWORD, mechanisms: 'SCRAM-SHA-256' },
    { name: 'admin', password: PASSWORD },
  ]
  await apply('-o json', changed)
  expect(await canLogIn('ada:first')).toBe(true)
  expect((await apply('--reset-passwords', changed)).errors).toContain('you are logged in with it')
  for (const [login, works] of [
    ['ada:first', false],
    ['ada:third', true],
    ['admin:hunter2', true],
  ])
    expect(await canLogIn(login), login).toBe(works)
})

it("neither prunes nor resets the brokers' user, also without the right to read super.users", async () => {
  await using own = await startCluster({
    users: { operator: 'operator' },
    acls: [{ user: 'operator', allow: ['ALTER'], cluster: true }],
  })
  const { username } = own.clientOptions().sasl
  for (const users of [[], [{ name: username, password: PASSWORD }]]) {
    const words = `apply -f - --execute --prune --reset-passwords --bootstrap ${own.bootstrap}`
    const file = JSON.stringify({ users: [{ name: 'operator' }, ...users] })
    const { output, errors } = await sluiceAs('operator:operator', words, file)
    expect(errors).toContain(`user ${username} stays as it is, because the brokers log in to each other`)
    expect(output).not.toContain(username)
  }
})

it('protects every administrator if a certificate or a token hides who the caller is', async () => {
  const sasl = { mechanism: 'scram-sha-512', username: 'admin', password: 'hunter2' }
  const connection = new Cluster(createNodeClientWorld(), { bootstrap: cluster.bootstrap, sasl })
  const acl = {
    principal: 'User:CN=ops',
    resourceType: aclResourceType.Cluster,
    resourceName: 'kafka-cluster',
    patternType: 3,
    permissionType: 3,
    operation: aclOperation.ALTER,
    host: '*',
  }
  const problemFor = (login) =>
    new Lockout(capturingTerminal('', {}).terminal, connection, login).aclProblem([acl], [])
  try {
    expect(await problemFor({ sasl })).toBeNull()
    for (const login of [
      { ssl: { cert: 'pem' } },
      { sasl: { ...sasl, tokenAuth: true } },
      { sasl: { mechanism: 'oauthbearer' } },
    ])
      expect(await problemFor(login)).toContain('User:CN=ops, which may be your login')
  } finally {
    await connection.close()
  }
})
