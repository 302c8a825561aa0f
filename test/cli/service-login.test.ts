/** Which service receives the password of a profile, and what the commands send it. */
import { expect, it } from 'vitest'
import { runProgram } from '../../src/cli/program.ts'
import { hasValueSubject } from '../../src/cli/schema/subject-probe.ts'
import { adminProperties } from '../../src/cli/security/templates.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { runShell } from '../../src/services/sql/shell/shell.ts'
import { capturingTerminal, streamOf } from './simulated-terminal.ts'

const LOGIN = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";`
const BASIC = `Basic ${btoa('a:b')}`
const FILES = { x: 'name=n\na=1\nb=1', y: '{"config":{"b":"2"}}', z: '{"name":"other","config":{}}' }

/** With `asks`, the service responds with 401 to a request without a login. */
function hostOf(words, { environment = {}, status = 200, body = '[]', asks = false, profile = '' } = {}) {
  const { terminal, result } = capturingTerminal(
    words,
    { HOME: '/home', ...environment },
    { readFile: (path) => streamOf(FILES[path]) },
  )
  const requests = []
  const request = async ({ url, headers, body: sent }) => {
    requests.push({ url, authorization: headers?.authorization, sent })
    return { status: asks && !headers.authorization ? 401 : status, body, headers: {} }
  }
  const open = async (sent) => ({ ...(await request(sent)), body: streamOf(body) })
  const readFile = () => Buffer.from(`${LOGIN}\n${profile}`)
  const world = { clock: createNodeClock(), http: { request, open }, readFile }
  return {
    terminal,
    world,
    sql: { shell: (options) => runShell(terminal, { ...options, inputs: [{ sql: 'SHOW TOPICS;' }] }, world) },
    requests,
    result,
  }
}

async function run(words, options) {
  const host = hostOf(words, options)
  await runProgram(host)
  return { ...host.result(), requests: host.requests }
}

const COMMANDS = [
  ['schema list', '--registry'],
  ['connector list', '--connect'],
  ['sql', '--server'],
]

it.each(COMMANDS)(
  'sends the password of %s only on request, and where the profile allows',
  async (command, flag) => {
    const outcome = async (url, options) => {
      const { requests, errors, exitCode } = await run(`${command} --profile p ${flag} ${url}`, options)
      return { logins: requests.map(({ authorization }) => authorization), errors, exitCode }
    }
    expect(await outcome('https://far:1', {})).toEqual({ logins: [undefined], errors: '', exitCode: 0 })
    const unlisted = {
      asks: true,
      profile: 'bootstrap.servers=SSL://One:9092,[fd00::2]:9092\nsluice.sql.url=https://own:1/',
    }
    for (const url of ['https://one:1', 'https://[fd00::2]:1', 'https://own:2', 'http://localhost:1'])
      expect(await outcome(url, unlisted)).toEqual({ logins: [undefined, BASIC], errors: '', exitCode: 0 })

    const named = { asks: true, profile: 'sluice.service.hosts=Far, near:443, localhost' }
    for (const url of ['https://far:1', 'https://near', 'http://127.0.0.1:8081', 'http://[::1]:8081'])
      expect(await outcome(url, named)).toEqual({ logins: [undefined, BASIC], errors: '', exitCode: 0 })
    for (const [url, options] of [
      ['https://far:1', unlisted],
      ['https://one.example', unlisted],
      ['https://near:2', named],
      ['https://far.example', named],
      ['http://localhost:1', { asks: true, profile: 'sluice.service.hosts=' }],
    ])
      expect(await outcome(url, options)).toEqual({
        logins: [undefined],
        errors: expect.stringContaining('sluice.service.hosts does not list'),
        exitCode: 1,
      })
    expect((await outcome('http://far:1', named)).logins).toEqual([undefined])
    expect((await outcome('https://far:1', { ...named, status: 401 })).logins).toEqual([undefined, BASIC])
    expect(await outcome('https://far:1', { asks: true, profile: 'sluice.service.host=near' })).toEqual({
      logins: [],
      errors: expect.stringContaining('write sluice.service.hosts'),
      exitCode: 1,
    })
  },
)

it('lets a new profile send its password only to the hosts of its cluster', async () => {
  const profile = adminProperties('/', 'one:9092,[fd00::2]:9092', 'b').match(/^sluice.*/m)[0]
  const lastLogin = async (url) =>
    (await run(`schema list --profile p --registry ${url}`, { asks: true, profile })).requests.at(-1)
      .authorization
  expect(await lastLogin('https://one:8081')).toBe(BASIC)
  expect(await lastLogin('https://[fd00::2]:8081')).toBe(BASIC)
  expect(await lastLogin('https://far:8081')).toBeUndefined()
})

it.each(COMMANDS)('lets %s log in on this machine or over https', async (command, flag) => {
  const loginOf = async (flags, environment) =>
    (
      await run(`${command} ${flags}`, {
        environment,
        asks: true,
        profile: 'sluice.service.hosts=far,localhost',
      })
    ).requests.at(-1).authorization
  expect(await loginOf('--profile p')).toBe(BASIC)
  expect(await loginOf(`--command-config p ${flag} https://far:1`)).toBe(BASIC)
  expect(await loginOf(`--profile p ${flag} http://far:1`)).toBeUndefined()
  expect(await loginOf(`--profile p ${flag} https://c:d@far:1`)).toBe(`Basic ${btoa('c:d')}`)
  expect(await loginOf(`${flag} https://far:1`, { SLUICE_PROFILE: 'p' })).toBeUndefined()

  expect(await run(`${command} --bootstrap far:9092`)).toMatchObject({
    exitCode: 1,
    requests: [],
    errors: expect.stringContaining(`${flag} URL`),
  })
  expect(await run(command, { environment: { SLUICE_BOOTSTRAP: 'far:9092' } })).toMatchObject({
    exitCode: 0,
    errors: expect.stringMatching(/^Warning: the brokers are at far/),
  })
})

it.each([
  ['schema list', 'registry'],
  ['connector list', 'connect'],
  ['sql', 'sql'],
])('lets %s find its service in the profile, unless a variable names another', async (command, service) => {
  const profile = `bootstrap.servers=far:9092\nsluice.service.hosts=far\nsluice.${service}.url=https://far:1`
  const lastRequest = async (variables) =>
    (
      await run(command, { asks: true, profile, environment: { SLUICE_PROFILE: 'p', ...variables } })
    ).requests.at(-1)
  expect(await lastRequest({})).toMatchObject({
    url: expect.stringMatching('^https://far:1/'),
    authorization: BASIC,
  })
  expect(await lastRequest({ [`SLUICE_${service.toUpperCase()}`]: 'https://far:2' })).toMatchObject({
    url: expect.stringMatching('^https://far:2/'),
    authorization: undefined,
  })
  const misspelled = await run(`${command} --profile p`, { profile: `sluice.${service}.uri=https://far:1` })
  expect(misspelled.errors).toContain(`write sluice.${service}.url`)
})

it.each(COMMANDS)('suggests https if the service of %s closes a plain connection', async (command) => {
  const host = hostOf(command)
  const hangUp = () => Promise.reject(new Error('socket hang up'))
  host.world.http = Object.assign(host.world.http, { request: hangUp, open: hangUp })
  await runProgram(host)
  expect(host.result().errors).toContain('write its URL with https://')
})

it.each(['schema list', 'connector list'])('names the flags after a 401 for %s', async (command) => {
  expect((await run(command, { status: 401 })).errors).toContain('--profile or --command-config')
  expect((await run(command, { status: 403 })).errors).not.toContain('--profile')
})

it('merges the files of one connector, and refuses those of two', async () => {
  expect(JSON.parse((await run('connector update -f x -f y')).requests[0].sent)).toEqual({
    name: 'n',
    a: '1',
    b: '2',
  })
  expect(await run('connector update -f x -f z')).toMatchObject({
    requests: [],
    errors: expect.stringContaining('both n and other'),
  })
})

it("looks for a topic's schema only in a registry that may be the cluster's", async () => {
  const host = hostOf([], { body: '[1]' })
  expect(await hasValueSubject(host, { profile: 'p' }, ['far:9092'], 't')).toBe(false)
  expect(await hasValueSubject(host, { profile: 'p' }, ['localhost:9092'], 't')).toBe(true)
  expect(await hasValueSubject(host, { profile: 'p', registry: 'https://far:1' }, ['far:9092'], 't')).toBe(
    true,
  )
  expect(host.requests).toEqual([
    { url: 'http://127.0.0.1:8081/subjects/t-value/versions' },
    { url: 'https://far:1/subjects/t-value/versions' },
  ])
  expect(await hasValueSubject(hostOf([], { status: 404 }), {}, ['localhost:9092'], 't')).toBe(false)
})
