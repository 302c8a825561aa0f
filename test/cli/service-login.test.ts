/** Which service receives the password of a profile, and what the commands send it. */
import { expect, it } from 'vitest'
import { runProgram } from '../../src/cli/program.ts'
import { hasValueSubject } from '../../src/cli/schema/subject-probe.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { capturingTerminal, streamOf } from './simulated-terminal.ts'

const LOGIN = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";`
const BASIC = `Basic ${btoa('a:b')}`
const FILES = { x: 'name=n\na=1\nb=1', y: '{"config":{"b":"2"}}', z: '{"name":"other","config":{}}' }

function hostOf(words, { environment = {}, status = 200, body = '[]' } = {}) {
  const { terminal, result } = capturingTerminal(
    words,
    { HOME: '/home', ...environment },
    { readFile: (path) => streamOf(FILES[path]) },
  )
  const requests = []
  const request = async ({ url, headers, body: sent }) => {
    requests.push({ url, authorization: headers?.authorization, sent })
    return { status, body, headers: {} }
  }
  const world = { clock: createNodeClock(), http: { request }, readFile: () => Buffer.from(LOGIN) }
  return {
    terminal,
    world,
    sql: { shell: async ({ server }) => void requests.push(server) },
    requests,
    result,
  }
}

async function run(words, options) {
  const host = hostOf(words, options)
  await runProgram(host)
  return { ...host.result(), requests: host.requests }
}

it.each([
  ['schema list', '--registry'],
  ['connector list', '--connect'],
  ['sql', '--server'],
])('lets %s log in on this machine or over https', async (command, flag) => {
  const loginOf = async (flags, environment) =>
    (await run(`${command} ${flags}`, { environment })).requests[0].authorization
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
