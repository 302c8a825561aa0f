/** One session with a worker's REST API. Returns each response, without what names the worker or words an error. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually } from '../../../support/wait.ts'

const VARYING = ['worker_id', 'version', 'commit', 'message', 'trace']
/** Only Java adds `task.class`, and only Sluice `head` and `figures`. */
const OWN = ['task.class', 'head', 'figures']

export async function runRestCalls(worker, directory: string, id: string) {
  const results = []
  const normalize = (name, value) =>
    VARYING.includes(name) ? typeof value : OWN.includes(name) ? undefined : value
  const call = async (request, body = undefined, select = (all) => all) => {
    const response = await worker.call(request.replaceAll('ID', id), body)
    // Java sends some errors without a content type.
    const text = JSON.stringify(
      [response.status, select(response.text && JSON.parse(response.text))],
      normalize,
    )
    results.push({ name: request, result: JSON.parse(text.replaceAll(id, 'ID')) })
  }
  const [input, output] = [join(directory, `${id}.in`), join(directory, `${id}.out`)]
  writeFileSync(input, 'a\nb\n')
  const source = { 'connector.class': 'FileStreamSource', file: input, topic: id, 'tasks.max': 1 }
  const chain = {
    transforms: 'h',
    'transforms.h.type': 'org.apache.kafka.connect.transforms.HoistField$Value',
    'transforms.h.field': 'line',
  }
  const sink = { 'connector.class': 'FileStreamSink', file: output, topics: id, ...chain }
  for (const request of [
    'GET /',
    'GET /health',
    'GET /connectors',
    'GET /nothing',
    'GET /connector-plugins/None/config',
  ])
    await call(request)
  for (const request of [
    'GET ',
    'GET /status',
    'GET /config',
    'GET /tasks',
    'GET /offsets',
    'GET /topics',
    'DELETE ',
    'PUT /pause',
    'PUT /stop',
    'POST /restart',
  ])
    await call(request.replace(' ', ' /connectors/none'))
  await call('POST /connectors', { name: 'bad', config: { 'connector.class': 'None' } })
  await call('POST /connectors', { name: 'bad', config: { ...sink, topics: '' } })
  await call('POST /connectors', { name: 'bad', config: { ...source, name: 'other' } })
  const failing = ({ name, configs }) => [
    name,
    configs
      .filter(({ value }) => value.errors.length > 0)
      .map(({ value }) => value.name)
      .sort(),
  ]
  for (const config of [source, { ...source, topic: undefined }, { ...source, 'tasks.max': 'x' }])
    await call('PUT /connector-plugins/FileStreamSource/config/validate', { name: 'v', ...config }, failing)
  await call('POST /connectors', { name: `${id}-in`, config: source })
  await worker.tasksAre(`${id}-in`)
  await call('POST /connectors', { name: `${id}-in`, config: source })
  await call('PUT /connectors/ID-out/config', sink)
  await worker.tasksAre(`${id}-out`)
  for (const name of ['in', 'out']) {
    const path = `/connectors/ID-${name}`
    await eventually(
      async () => (await worker.call(`GET /connectors/${id}-${name}/offsets`)).body.offsets?.length,
    )
    for (const part of [
      '',
      '/config',
      '/status',
      '/tasks/0/status',
      '/tasks/9/status',
      '/topics',
      '/offsets',
    ])
      await call(`GET ${path}${part}`)
    await call(`GET ${path}/tasks`, undefined, (tasks) => tasks.map((task) => task.id))
    await call(`DELETE ${path}/offsets`)
    for (const part of [
      '/restart',
      '/restart?includeTasks=true&onlyFailed=true',
      '/tasks/0/restart',
      '/tasks/9/restart',
    ]) {
      await call(`POST ${path}${part}`)
      await sleep(300)
    }
    for (const [verb, state, count] of [
      ['pause', 'PAUSED', 1],
      ['resume', 'RUNNING', 1],
      ['stop', '', 0],
    ]) {
      await call(`PUT ${path}/${verb}`)
      await worker.tasksAre(`${id}-${name}`, state, count)
      await sleep(700)
      await call(`GET ${path}/status`)
    }
    const [partition, offset] =
      name === 'in'
        ? [{ filename: input }, { position: 2 }]
        : [{ kafka_topic: id, kafka_partition: 0 }, { kafka_offset: 1 }]
    await call(`PATCH ${path}/offsets`, { offsets: [] })
    await call(`PATCH ${path}/offsets`, { offsets: [{ partition, offset }] })
    for (const request of ['GET /offsets', 'DELETE /offsets', 'GET /offsets', 'PUT /topics/reset'])
      await call(request.replace(' ', ` ${path}`))
    await call(`PATCH ${path}/config`, { 'tasks.max': '2' })
  }
  results.push({ name: 'the output file', result: readFileSync(output, 'utf8') })
  await call('GET /connectors?expand=status&expand=info')
  for (const request of ['DELETE /connectors/ID-in', 'DELETE /connectors/ID-out', 'GET /connectors'])
    await call(request)
  return results
}
