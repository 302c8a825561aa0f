/** The REST API, through a worker that is not the leader. Every response is checked against the OpenAPI document. */
import { afterAll, describe, expect, it } from 'vitest'
import { pause } from '../../../src/runtime/scheduling/waiting.ts'
import { ConfigError } from '../../../src/services/connect/api/index.ts'
import { startVirtual } from '../virtual.ts'
import { idle, readMetric, readRecords, SINK, SOURCE, scripts, startWorker } from './virtual.ts'

const virtual = await startVirtual({
  topics: [{ name: 'in', partitions: 2 }],
  records: { in: [0, 1].flatMap((partition) => ['a', 'b'].map((value) => ({ partition, value }))) },
})
const configs = { 'offset.flush.interval.ms': 200 }
const leader = await startWorker(virtual, configs)
await leader.call('DELETE /connectors/none')
const worker = await startWorker(virtual, configs)
const { call, get } = worker
const client = virtual.client()
afterAll(() => virtual[Symbol.asyncDispose]())

const codeOf = async (...request) => (await call(...request)).status
const refusalOf = async (...request) => {
  const { status, body } = await call(...request)
  return `${status} ${body.message}`
}

/** Returns the starts of the connector and its tasks. The connector is deleted after the test. */
async function create({ onTestFinished }, name, config, script = {}) {
  const starts = []
  scripts.set(name, {
    start: () => void starts.push('connector'),
    startTask: (context) => starts.push(context.taskId) && idle(context),
    ...script,
  })
  onTestFinished(() => call(`DELETE /connectors/${name}`))
  await worker.create(name, config)
  return starts
}

it('describes the worker and its plugins', async () => {
  const { clusterId } = await virtual.run(client.admin.describeCluster())
  expect(await get('/')).toMatchObject({ commit: 'sluice', kafka_cluster_id: clusterId })
  expect((await get('/health')).status).toBe('healthy')
  const typesOf = async (query) => new Set((await get(`/connector-plugins${query}`)).map(({ type }) => type))
  expect(await typesOf('')).toEqual(new Set(['source', 'sink']))
  expect((await typesOf('?connectorsOnly=false')).size).toBe(5)
  expect(await get('/connector-plugins')).toContainEqual({
    class: 'test.ScriptedSink',
    type: 'sink',
    version: '1.2.3',
  })
  expect(await get('/connector-plugins/ScriptedSink/config')).toMatchObject([
    {
      name: 'pin',
      type: 'PASSWORD',
      required: false,
      default_value: '[hidden]',
      importance: 'MEDIUM',
      group: null,
      order: -1,
    },
    { name: 'mode', default_value: 'a', importance: 'LOW', documentation: 'A choice.' },
    { name: 'url', required: false, default_value: null },
  ])
  expect((await get('/connector-plugins/RegexRouter/config'))[0]).toMatchObject({
    required: true,
    default_value: null,
  })
  expect(await refusalOf('GET /connector-plugins/None/config')).toBe('400 Unknown plugin None.')
})

describe('configs', () => {
  it('creates, lists, replaces, patches and deletes a connector', async () => {
    scripts.set('crud', { startTask: idle })
    const config = { ...SINK, topics: 'in', 'tasks.max': 2, mode: null, 'errors.log.enable': true }
    const stored = { ...SINK, topics: 'in', 'tasks.max': '2', 'errors.log.enable': 'true', name: 'crud' }
    const created = await call('POST /connectors', { name: ' crud ', config })
    expect([created.status, created.body]).toEqual([
      201,
      { name: 'crud', config: stored, tasks: [], type: 'sink' },
    ])
    expect(await refusalOf('POST /connectors', { name: 'crud', config })).toBe(
      '409 Connector crud already exists',
    )

    const status = await worker.tasksAre('crud', 'RUNNING', 2)
    expect(status.connector).toEqual({ state: 'RUNNING', worker_id: leader.id, version: '1.2.3' })
    const ids = [0, 1].map((task) => ({ connector: 'crud', task }))
    const info = { ...created.body, tasks: ids }
    expect(await get('/connectors')).toEqual(['crud'])
    expect(await get('/connectors?expand=status&expand=info')).toEqual({ crud: { status, info } })
    expect(await get('/connectors?expand=info')).toEqual({ crud: { info } })
    expect(await get('/connectors?expand=other')).toEqual({ crud: {} })
    expect(await get('/connectors/crud')).toEqual(info)
    expect(await get('/connectors/crud/tasks')).toEqual(ids.map((id) => ({ id, config: stored })))
    expect(await get('/connectors/crud/tasks/1/status')).toEqual(status.tasks[1])
    expect(await refusalOf('GET /connectors/crud/tasks/x/status')).toBe('404 No status found for task crud-x')

    expect(await call('PUT /connectors/crud/config', config)).toMatchObject({ status: 200, body: info })
    const patched = await call('PATCH /connectors/crud/config', { 'tasks.max': null, mode: 'b' })
    expect(patched.body.config).toEqual({ ...stored, 'tasks.max': undefined, mode: 'b' })
    await worker.tasksAre('crud')

    await virtual.until(async () => (await get('/connectors/crud/topics')).crud.topics.length > 0)
    expect(await codeOf('DELETE /connectors/crud')).toBe(204)
    expect(await get('/connectors')).toEqual([])
    await virtual.pass(3_000)
    for (const topic of ['connect-configs', 'connect-status']) {
      const latest = new Map(
        (await readRecords(virtual, client, topic)).map(({ key, value }) => [`${key}`, value]),
      )
      expect([...latest].filter(([, value]) => value !== null)).toEqual([])
    }
  })

  it.each([
    ['POST /connectors', [], 'Expected a JSON object'],
    ['POST /connectors', { config: SOURCE }, 'needs a "name"'],
    ['POST /connectors', { name: 'x' }, 'must be a JSON object'],
    ['POST /connectors', { name: 'x', config: SOURCE, initial_state: 'FAILED' }, 'initial_state must be'],
    ['PUT /connectors/x/config', { ...SINK, topics: ['a'] }, '"topics" must be a string'],
    ['PUT /connectors/x/config', { ...SINK, topics: {} }, '"topics" must be a string'],
    ['PUT /connectors/x/config', { ...SOURCE, name: 'y' }, "(y) doesn't match"],
    [
      'PUT /connectors/x/config',
      { ...SOURCE, url: 'a://u:[hidden]@h' },
      'url: replace [hidden] with the password',
    ],
    [
      'PUT /connectors/x/config',
      { ...SOURCE, 'exactly.once.support': 'required' },
      'the worker needs exactly.once',
    ],
    ['PUT /connectors/x/config', { ...Array(1_000).fill('') }, 'connector.class: is required'],
    ['PUT /connectors/x/config', { ...Array(1_001).fill('') }, 'at most 1000 keys'],
    ['PUT /connector-plugins/StringConverter/config/validate', {}, 'Unknown connector plugin'],
    ['PUT /connector-plugins/ScriptedSink/config/validate', SOURCE, 'does not match request type'],
    ['PATCH /connectors/x/offsets', { offsets: [] }, 'need to be provided'],
    ['PATCH /connectors/x/offsets', [], 'need to be provided'],
    ['PATCH /connectors/x/offsets', { offsets: [{ offset: {} }] }, 'Each entry needs'],
    ['PATCH /connectors/x/offsets', { offsets: [{ partition: {}, offset: { a: [] } }] }, 'Each entry needs'],
  ])('refuses %s: $2', async (request, body, message) => {
    expect(await call(request, body)).toMatchObject({
      status: 400,
      body: { error_code: 400, message: expect.stringContaining(message) },
    })
  })

  it.each(['GET /status', 'GET /offsets', 'PUT /pause', 'POST /restart', 'DELETE /offsets'])(
    'responds to %s of an unknown connector with 404',
    async (request) => {
      expect(await refusalOf(request.replace('/', '/connectors/x/'))).toBe('404 Connector x not found')
    },
  )

  it('warns of an ignored key in the validation and in the status', async (test) => {
    const config = { ...SOURCE, name: 'warned', 'transforms.forgotten.type': 'Filter' }
    const message = 'transforms.forgotten.type: is ignored, because its alias is not listed in transforms'
    const { body } = await call('PUT /connector-plugins/ScriptedSource/config/validate', config)
    expect(body).toMatchObject({ error_count: 0, warnings: [message] })

    await create(test, 'warned', config)
    await virtual.until(async () =>
      expect((await worker.status('warned')).connector).toMatchObject({
        state: 'RUNNING',
        problems: [{ kind: 'warning', message }],
      }),
    )
  })

  it('reports the problems of each key, and of undeclared ones, without storing anything', async () => {
    const { body } = await call('PUT /connector-plugins/ScriptedSink/config/validate', {
      name: 'v',
      topics: 'in',
      mode: 'c',
      pin: 'hunter22',
      extra: 1,
    })
    const byName = Object.fromEntries(body.configs.map((one) => [one.value.name, one]))
    expect(body).toMatchObject({
      name: 'ScriptedSink',
      error_count: 2,
      groups: ['Common', 'Connector', 'key.converter', 'value.converter', 'header.converter'],
    })
    expect(body.configs).toHaveLength(Object.keys(byName).length)
    expect(byName).toMatchObject({
      mode: {
        definition: { group: 'Connector', order: 2 },
        value: { value: 'c', recommended_values: ['a', 'b'], errors: ['mode: expected one of a, b'] },
      },
      pin: { value: { value: '[hidden]', errors: [] } },
      'tasks.max': { value: { value: '1' } },
      extra: { definition: null, value: { value: '1', errors: ['extra: is unknown; correct or remove it'] } },
    })
    expect(await codeOf('GET /connectors/v')).toBe(404)
  })

  it.each([
    [() => ({ url: 'refused hunter22', mode: undefined }), '1 error(s):\nurl: refused [hidden]'],
    [() => Promise.reject(new ConfigError('url', 'bad')), 'url: the validation failed: url: bad'],
    [() => Promise.reject('text'), 'connector.class: the validation failed: text'],
    [
      () => new Promise(() => {}),
      'connector.class: the validation failed: The operation was aborted due to timeout',
    ],
  ])("stores no config that the connector's own validation refuses: $1", async (validate, message) => {
    scripts.set('checked', { validate })
    expect(await refusalOf('PUT /connectors/checked/config', { ...SOURCE, pin: 'hunter22' })).toContain(
      message,
    )
  })

  it('keeps the stored password if a client sends back the hidden one, also to validate', async (test) => {
    const seen = []
    const validate = (_context, { pin, url }) => void seen.push(`${pin} ${url}`)
    await create(
      test,
      'secret',
      { ...SOURCE, code: 'hunter22', url: 'db://ada:s3cret@host?password=p4ss&a=b' },
      { validate },
    )
    const shown = await get('/connectors/secret/config')
    expect(shown).toMatchObject({ code: '[hidden]', url: 'db://ada:[hidden]@host?password=[hidden]&a=b' })
    await call('PUT /connector-plugins/ScriptedSource/config/validate', shown)
    const moved = { ...shown, url: 'db://other' }
    const { body } = await call('PUT /connector-plugins/ScriptedSource/config/validate', moved)
    expect(body.configs.flatMap(({ value }) => value.errors)).toEqual([
      expect.stringContaining('code: replace [hidden] with the password'),
    ])
    await worker.create('secret', { ...shown, code: 'changed' })
    expect(seen).toEqual(
      ['hunter22', 'hunter22', 'changed'].map((pin) => `${pin} db://ada:s3cret@host?password=p4ss&a=b`),
    )
  })

  it('sends a stored password to no new address, in a PUT or a PATCH', async (test) => {
    const seen = []
    const validate = (_context, { pin, url }) => void seen.push(`${pin} ${url}`)
    await create(test, 'moving', { ...SOURCE, pin: 'hunter22', url: 'db://host' }, { validate })
    const shown = await get('/connectors/moving/config')

    const refusal = 'pin: replace [hidden] with the password'
    expect(await refusalOf('PUT /connectors/moving/config', { ...shown, url: 'db://other' })).toContain(
      refusal,
    )
    expect(await refusalOf('PATCH /connectors/moving/config', { url: 'db://other' })).toContain(refusal)
    await call('PATCH /connectors/moving/config', { mode: 'b' })
    await call('PATCH /connectors/moving/config', { url: 'db://other', pin: 'typed-again' })
    expect(seen).toEqual(['hunter22 db://host', 'hunter22 db://host', 'typed-again db://other'])
  })
})

describe('states', () => {
  it('creates a connector paused, and resumes, pauses and stops it', async ({ onTestFinished }) => {
    const events = []
    const stop = () => void events.push('stop')
    scripts.set('states', { startTask: (context) => events.push('start') && { ...idle(context), stop } })
    onTestFinished(() => call('DELETE /connectors/states'))
    const connectorIs = (state) =>
      virtual.until(async () => (await worker.status('states')).connector.state === state)
    await call('POST /connectors', { name: 'states', config: SOURCE, initial_state: 'paused' })
    await worker.create('states', { ...SOURCE, mode: 'b' })
    await connectorIs('PAUSED')
    expect(events).toEqual([])

    expect(await codeOf('PUT /connectors/states/resume')).toBe(202)
    await worker.tasksAre('states')
    expect(await codeOf('PUT /connectors/states/pause')).toBe(202)
    await worker.tasksAre('states', 'PAUSED')
    expect(events).toEqual(['start', 'stop'])
    expect(await codeOf('PUT /connectors/states/stop')).toBe(204)
    await connectorIs('STOPPED')
    expect([(await worker.status('states')).tasks, events]).toEqual([[], ['start', 'stop']])
  })

  it('restarts only what the request selects', async (test) => {
    const bystander = await create(test, 'bystander', { ...SINK, topics: 'in' })
    const starts = []
    let isBroken = true
    const startTask = (context) => {
      starts.push(context.taskId)
      if (context.taskId === 1 && isBroken) throw new Error('broken')
      return idle(context)
    }
    await create(
      test,
      'r',
      { ...SINK, topics: 'in', 'tasks.max': 2 },
      { start: () => void starts.push('connector'), startTask },
    )
    await virtual.until(async () => (await worker.status('r')).tasks[1].state === 'FAILED')
    await virtual.pass(3_000)
    bystander.length = 0
    const restart = async (path) => {
      starts.length = 0
      const { status, body } = await call(`POST /connectors/r/${path}`)
      await virtual.pass(1_000)
      return [
        status,
        starts.sort().join(),
        body && [body.connector, ...body.tasks].map(({ state, trace }) => state + (trace ? '!' : '')).join(),
      ]
    }

    expect(await restart('restart')).toEqual([204, 'connector', ''])
    expect(await restart('restart?onlyFailed=true')).toEqual([202, '', 'RUNNING,RUNNING,FAILED!'])
    expect(await restart('tasks/0/restart')).toEqual([204, '0', ''])
    isBroken = false
    expect(await restart('restart?includeTasks=TRUE&onlyFailed=true')).toEqual([
      202,
      '1',
      'RUNNING,RUNNING,RESTARTING',
    ])
    expect(await restart('restart?includeTasks=true')).toEqual([
      202,
      '0,1,connector',
      'RESTARTING,RESTARTING,RESTARTING',
    ])
    expect(await refusalOf('POST /connectors/r/tasks/2/restart')).toBe('404 Unknown task: r-2')
    expect(bystander).toEqual([])
  })

  it('restarts tasks only if their configs change, and fails a connector that returns too many', async (test) => {
    let shares = [{ share: 'a' }]
    let instance = null
    let stops = 0
    const start = (context) => {
      instance = context
      return { taskConfigs: () => shares, stop: () => void stops++ }
    }
    const starts = []
    await create(
      test,
      'dynamic',
      { ...SOURCE, 'tasks.max': 2 },
      { start, startTask: (context) => starts.push(context.properties.share) && idle(context) },
    )
    const reconfigure = async (...names) => {
      shares = names.map((share) => ({ share }))
      instance.requestTaskReconfiguration()
      await virtual.pass(3_000)
    }
    await worker.tasksAre('dynamic')
    await reconfigure('a')
    expect(starts).toEqual(['a'])
    await reconfigure('b', 'c')
    expect([starts.sort(), stops]).toEqual([['a', 'b', 'c'], 0])
    await reconfigure('d', 'e', 'f')
    const { connector } = await worker.tasksAre('dynamic', 'RUNNING', 2)
    expect([connector.state, connector.trace, stops]).toEqual([
      'FAILED',
      expect.stringContaining('returned 3 tasks, but tasks.max is 2'),
      1,
    ])
  })

  it('does not store the task configs of a connector that was stopped meanwhile', async (test) => {
    const start = ({ clock }) => ({ taskConfigs: () => pause(clock, 1_000).then(() => [{}]) })
    const starts = await create(test, 'late', SOURCE, { start })
    await call('PUT /connectors/late/stop')
    await virtual.pass(3_000)
    expect([await get('/connectors/late/tasks'), starts]).toEqual([[], []])
  })

  it("exports a task's state, counters and gauges until it stops", async (test) => {
    let attempts = 0
    const startTask = (context) => {
      if (attempts++ === 0) throw Object.assign(new Error('down'), { code: 'ECONNRESET' })
      for (const table of ['a', 'b']) context.setGauge('rows', 'Rows.', 7, { table })
      return idle(context)
    }
    await create(test, 'm', { ...SINK, topics: 'in' }, { startTask })
    await worker.tasksAre('m')
    const read = async (name) =>
      [...(await readMetric(leader, name)), ...(await readMetric(worker, name))].sort()
    await virtual.until(async () => expect(await read('records_written_total')).toEqual(['m,0 4']))
    expect(await read('state')).toEqual(['m,,RUNNING 1', 'm,0,RUNNING 1'])
    expect(await read('task_restarts_total')).toEqual(['m,0 1'])
    expect(await read('rows')).toEqual(['a,m,0 7', 'b,m,0 7'])
    expect([await readMetric(leader, 'leader'), await readMetric(worker, 'leader')]).toEqual([['1'], ['0']])

    await call('PUT /connectors/m/stop')
    await virtual.until(async () => expect(await read('state')).toEqual(['m,,STOPPED 1']))
    await virtual.until(async () =>
      expect([await read('rows'), await read('records_written_total')]).toEqual([[], []]),
    )
    expect(await get('/connectors/m/topics')).toEqual({ m: { topics: ['in'] } })
    expect(await codeOf('PUT /connectors/m/topics/reset')).toBe(202)
    await virtual.until(async () => expect(await get('/connectors/m/topics')).toEqual({ m: { topics: [] } }))
  })
})

describe('offsets', () => {
  it("alters and resets a stopped sink's offsets, after its task has made the last commit", async (test) => {
    const startTask = ({ clock }) => ({
      put() {},
      preCommit: (current, isClosing) => (isClosing ? pause(clock, 2_000).then(() => current) : []),
    })
    await create(test, 'o', { ...SINK, topics: 'in', 'consumer.override.group.id': 'own' }, { startTask })
    const entry = (partition, offset) => ({
      partition: { kafka_topic: 'in', kafka_partition: partition },
      offset: offset === null ? null : { kafka_offset: offset },
    })
    const alter = (...offsets) => refusalOf('PATCH /connectors/o/offsets', { offsets })
    await worker.tasksAre('o')
    await virtual.pass(1_000)
    expect(await alter(entry(0, 0))).toMatch(/^400 Connectors must be in the STOPPED state/)

    await call('PUT /connectors/o/stop')
    expect(await alter(entry('0', '0'))).toMatch(/^200 .* altered/)
    expect(await get('/connectors/o/offsets')).toEqual({ offsets: [entry(0, 0), entry(1, 2)] })
    for (const bad of [entry(-1, 0), entry(0, -1), { partition: { kafka_partition: 0 } }])
      expect(await alter(bad)).toMatch(/^400 A sink's partition needs/)
    expect(await alter(entry(1, null))).toMatch(/^200/)
    expect(await virtual.run(client.admin.listGroupOffsets('own'))).toMatchObject([
      { partition: 0, offset: 0 },
    ])
    for (const _ of ['with a group', 'without'])
      expect(await refusalOf('DELETE /connectors/o/offsets')).toMatch(/^200 .* reset/)
    expect(await get('/connectors/o/offsets')).toEqual({ offsets: [] })
    virtual.cluster.fail('OffsetCommit', { code: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
    expect(await alter(entry(0, 1))).toMatch(/^500/)
  })

  it("keeps a source's offsets exact, and through the deletion of the connector", async (test) => {
    const read = []
    const startTask = async (context) =>
      read.push(await context.readOffsets([{ b: 2, a: null }, { other: true }])) && idle(context)
    await create(test, 's', SOURCE, { startTask })
    await call('PUT /connectors/s/stop')
    const text = '{"offsets":[{"partition":{"a":null,"b":2},"offset":{"id":9007199254740993}}]}'
    await call('PATCH /connectors/s/offsets', {
      offsets: [{ partition: { other: true }, offset: { id: 1 } }],
    })
    await call('PATCH /connectors/s/offsets', text.replace(']', ',{"partition":{"other":true}}]'))
    expect((await call('GET /connectors/s/offsets')).text).toBe(text)

    await call('DELETE /connectors/s')
    await worker.create('s', SOURCE)
    await worker.tasksAre('s')
    expect(read.at(-1)).toEqual([{ id: 9007199254740993n }, null])
    await call('PUT /connectors/s/stop')
    await call('DELETE /connectors/s/offsets')
    expect(await get('/connectors/s/offsets')).toEqual({ offsets: [] })
  })
})
