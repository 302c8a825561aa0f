/** Distributed and standalone workers with the file connectors, through the REST API. */
import {
  appendFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { startVirtual } from '../virtual.ts'
import { readRecords, startWorker } from './virtual.ts'

const directory = mkdtempSync(join(tmpdir(), 'connect-'))
const path = (name) => join(directory, name)
const linesOf = (name) =>
  existsSync(path(name)) ? readFileSync(path(name), 'utf8').split('\n').slice(0, -1) : []
const source = (name) => ({ 'connector.class': 'FileStreamSource', file: path(`${name}.in`), topic: name })
const sink = (name) => ({ 'connector.class': 'FileStreamSink', file: path(`${name}.out`), topics: name })
const configs = {
  'allowed.directories': directory,
  'offset.flush.interval.ms': 500,
  'config.providers': 'file',
  'config.providers.file.class': 'org.apache.kafka.common.config.provider.FileConfigProvider',
}
const virtual = await startVirtual()
const client = virtual.client()
const eventually = (check) => virtual.until(async () => (await check()) || false, 30_000)
const leader = await startWorker(virtual, configs)
// A write waits for the election, so the first worker wins it.
await leader.call('DELETE /connectors/none')
const follower = await startWorker(virtual, configs)

const read = (topic) => readRecords(virtual, client, topic)

afterAll(async () => {
  await Promise.all([leader.close(), follower.close()])
  await virtual[Symbol.asyncDispose]()
  rmSync(directory, { recursive: true })
})

it('copies a file through a topic, pauses, and replays from altered offsets', async () => {
  writeFileSync(path('copy.in'), 'one\ntwo 🙂\n')
  await follower.create('copy-in', source('copy'))
  await eventually(async () => (await client.admin.listTopics()).includes('copy'))
  await follower.create('copy-out', sink('copy'))
  await eventually(() => linesOf('copy.out').length === 2)
  expect(`${(await read('copy'))[0].value}`).toBe(
    '{"schema":{"type":"string","optional":false},"payload":"one"}',
  )
  expect((await leader.call('GET /connectors/copy-in/topics')).body).toEqual({
    'copy-in': { topics: ['copy'] },
  })

  await follower.call('PUT /connectors/copy-in/pause')
  await follower.tasksAre('copy-in', 'PAUSED')
  appendFileSync(path('copy.in'), 'three\n')
  const offsets = [{ partition: { filename: path('copy.in') }, offset: { position: 4 } }]
  expect((await follower.call('PATCH /connectors/copy-in/offsets', { offsets })).status).toBe(400)
  await follower.call('PUT /connectors/copy-in/stop')
  expect((await follower.call('GET /connectors/copy-in/offsets')).body.offsets[0].offset.position).toBe(13)
  expect((await follower.call('PATCH /connectors/copy-in/offsets', { offsets })).status).toBe(200)
  await follower.call('PUT /connectors/copy-in/resume')
  await eventually(() => linesOf('copy.out').length === 4)
  expect(linesOf('copy.out')).toEqual(['one', 'two 🙂', 'two 🙂', 'three'])
})

it('refuses a bad config with each key and its reason', async () => {
  symlinkSync(tmpdir(), path('link'))
  const refusal = async (config) => {
    const { status, body } = await follower.call('PUT /connectors/bad/config', config)
    expect(status).toBe(400)
    return body.message
  }
  expect(await refusal({ ...source('x'), fiel: 'a', 'tasks.max': 0 })).toMatch(
    /tasks.max: must be at least 1\nfiel: is unknown/,
  )
  expect(await refusal({ ...source('x'), file: path('link/other') })).toMatch(
    /file: .* outside the worker's allowed/,
  )
  expect(await refusal({ ...source('x'), topic: `\${file:${path('link/other')}:a}` })).toMatch(
    /topic: cannot resolve .* outside/,
  )
  expect(await refusal({ ...sink('x'), 'errors.deadletterqueue.topic.name': 'x' })).toMatch(
    /must not include the dead letter/,
  )
  expect(await refusal({ 'connector.class': 'io.debezium.Some' })).toMatch(/A Java plugin needs/)
  expect((await leader.call('GET /connectors/bad')).status).toBe(404)
})

it('fails on a bad record, or sends it to the dead letter topic', async () => {
  await virtual.run(
    client
      .producer()
      .send('mixed', [{ value: '{"a":9007199254740993}' }, { value: '{secret' }, { value: '2' }]),
  )
  await leader.create('mixed', { ...sink('mixed'), 'value.converter.schemas.enable': false })
  const [{ trace }] = (await leader.tasksAre('mixed', 'FAILED')).tasks
  expect(trace).toMatch(/offset 1 of mixed-0 failed in VALUE_CONVERTER/)
  expect(trace).not.toContain('secret')
  await follower.call('PATCH /connectors/mixed/config', {
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'dead',
    'errors.deadletterqueue.context.headers.enable': true,
  })
  await eventually(() => linesOf('mixed.out').length === 2)
  expect(linesOf('mixed.out')).toEqual(['{a=9007199254740993}', '2'])
  const [letter] = await read('dead')
  expect(`${letter.value}`).toBe('{secret')
  expect(`${letter.headers.find(({ key }) => key === '__connect.errors.offset').value}`).toBe('1')
})

it('restarts a task after a transient failure, and hides its password', async () => {
  await follower.create('flaky', {
    'connector.class': 'Gated',
    topics: 'copy',
    gate: path('gate'),
    pin: 'hunter22',
  })
  const [{ trace }] = (await follower.tasksAre('flaky', 'RESTARTING')).tasks
  expect(trace).toContain('cannot log in with [hidden]')
  const { body: shown } = await follower.call('GET /connectors/flaky/config')
  expect(shown.pin).toBe('[hidden]')
  expect((await follower.call('GET /connectors/flaky/tasks')).text).not.toContain('hunter22')
  await follower.create('flaky', shown)
  writeFileSync(path('gate'), 'hunter22')
  await follower.tasksAre('flaky')
})

it('commits what preCommit returns, and resolves a placeholder for the task only', async () => {
  await virtual.run(client.producer().send('unflushed', [{ value: null }, { value: null }, { value: null }]))
  writeFileSync(path('gate'), 'hunter22')
  writeFileSync(path('secrets'), 'pin=hunter22')
  const pin = `\${file:${path('secrets')}:pin}`
  await leader.create('unflushed', {
    'connector.class': 'Gated',
    'topics.regex': 'unflush.*',
    gate: path('gate'),
    pin,
  })
  const { offset } = await eventually(
    async () => (await leader.call('GET /connectors/unflushed/offsets')).body.offsets[0],
  )
  expect(offset).toEqual({ kafka_offset: 2 })
  expect((await leader.call('GET /connectors/unflushed/config')).body.pin).toBe(pin)
})

it('spreads tasks, and moves them and the leadership when a worker leaves', async () => {
  await leader.create('spread', { ...sink('copy'), file: path('spread.out'), 'tasks.max': 4 })
  const workersOf = async () =>
    new Set((await follower.tasksAre('spread', 'RUNNING', 4)).tasks.map((task) => task.worker_id))
  expect((await workersOf()).size).toBe(2)
  await leader.close()
  expect([...(await workersOf())]).toEqual([new URL(follower.url).host])
  expect((await follower.call('DELETE /connectors/spread')).status).toBe(204)
})

it.each([
  ['exactly once', { 'group.id': 'once', 'exactly.once.source.support': 'enabled' }],
  [
    'standalone',
    { 'offset.storage.file.filename': path('offsets'), 'connector.files': path('standalone.json') },
  ],
])('resumes a source after a restart: %s', async (mode, own) => {
  const name = mode.replace(' ', '-')
  const config = {
    ...source(name),
    'value.converter': 'StringConverter',
    'topic.creation.default.partitions': 1,
  }
  writeFileSync(path(`${name}.json`), JSON.stringify({ name, config }))
  for (const [index, line] of ['a', 'b'].entries()) {
    appendFileSync(path(`${name}.in`), `${line}\n`)
    await using worker = await startWorker(virtual, { ...configs, ...own })
    if (mode !== 'standalone') await worker.create(name, config)
    await eventually(
      async () =>
        (await worker.call(`GET /connectors/${name}/offsets`)).body.offsets[0]?.offset.position ===
        2 * index + 2,
    )
  }
  expect((await read(name)).map(({ value }) => `${value}`)).toEqual(['a', 'b'])
})

it.each([
  [{ 'value.converter': 'None' }, 'value.converter: no converter is called "None"'],
  [{ 'key.converter.schemas.enable': 'maybe' }, 'key.converter.schemas.enable: expected one of'],
  [
    { 'offset.storage.file.filename': path('unused'), 'connector.files': path('absent') },
    `${path('absent')}: `,
  ],
])('does not start with %j', async (own, message) => {
  await expect(startWorker(virtual, own)).rejects.toThrow(message)
})

it.each([
  ['127.0.0.1', 201],
  ['0.0.0.0', 400],
])(
  'allows the working directory by default only on loopback, and so on %s responds with %i',
  async (host, status) => {
    writeFileSync(path('idle.properties'), 'name=idle\nconnector.class=FileStreamSink\ntopics=idle')
    await using worker = await startWorker(virtual, {
      listeners: `http://${host}:8083`,
      'offset.storage.file.filename': path('idle.offsets'),
      'connector.files': path('idle.properties'),
      'key.converter': 'AvroConverter',
      'key.converter.schema.registry.url': 'http://registry',
      'key.converter.schema.registry.ssl.protocol': 'TLSv1.3',
    })
    const config = { ...source('x'), file: 'absent.log' }
    expect((await worker.call('PUT /connectors/relative/config', config)).status).toBe(status)
    expect(await worker.get('/connectors')).toContain('idle')
  },
)

it('refuses an offset that the connector does not accept, and a config above 512 KiB', async () => {
  await follower.call('POST /connectors', {
    name: 'picky',
    config: source('picky'),
    initial_state: 'STOPPED',
  })
  const { body } = await follower.call('PATCH /connectors/picky/offsets', {
    offsets: [{ partition: {}, offset: {} }],
  })
  expect(body.message).toBe('The connector refuses these offsets: A partition needs the key "filename"')
  expect((await follower.call('PUT /connectors/large/config', { a: 'x'.repeat(512 * 1024) })).status).toBe(
    413,
  )
})
