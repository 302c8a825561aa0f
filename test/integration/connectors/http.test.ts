/** The HTTP sink in a worker, against a server on loopback. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished } from 'vitest'
import { Client, headerText } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startWorker } from '../../services/connect/support.ts'
import { eventually } from '../../support/wait.ts'
import { readTopics } from './cdc-support.ts'

it('continues in order after a restart during an outage, and repeats nothing that it committed', async () => {
  const accepted = []
  let refusals = 0
  let isDown = true
  const server = createServer(async (request, response) => {
    const body = String(Buffer.concat(await request.toArray()))
    const isRefused = isDown && body === 'b'
    if (isRefused) refusals++
    else accepted.push(`${request.url} ${request.headers['x-topic']} ${body}`)
    response.writeHead(isRefused ? 503 : 204).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const host = `127.0.0.1:${server.address().port}`

  await using cluster = await startCluster({ records: { lines: ['a', 'b', 'c'] } })
  const worker = await startWorker(cluster, { 'http.sink.allowed.hosts': host })
  try {
    await worker.create('out', {
      'connector.class': 'io.confluent.connect.http.HttpSinkConnector',
      topics: 'lines',
      'value.converter': 'StringConverter',
      'http.api.url': `http://${host}/\${offset}`,
      headers: `X-Topic:\${topic}`,
      'retry.backoff.ms': '1',
    })
    await eventually(() => refusals >= 2)
    await eventually(async () => {
      const { body } = await worker.call('GET /connectors/out/offsets')
      return body.offsets.some(({ offset }) => offset.kafka_offset === 1)
    })

    await worker.call('POST /connectors/out/tasks/0/restart')
    const before = refusals
    await eventually(() => refusals > before + 1)
    isDown = false
    await eventually(() => accepted.length >= 3)
    expect(accepted).toEqual(['/0 lines a', '/1 lines b', '/2 lines c'])
    await worker.tasksAre('out')
  } finally {
    await worker.close()
  }
}, 120_000)

it('reports each response, and each record that it skips', async () => {
  const server = createServer(async (request, response) => {
    const body = String(Buffer.concat(await request.toArray()))
    response.writeHead(body === 'b' ? 400 : 200).end(`got ${body}`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const host = `127.0.0.1:${server.address().port}`

  await using cluster = await startCluster({ records: { lines: ['a', 'b', 'c'] } })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await using worker = await startWorker(cluster, { 'http.sink.allowed.hosts': host })
  await worker.create('out', {
    'connector.class': 'HttpSink',
    topics: 'lines',
    'value.converter': 'StringConverter',
    'http.api.url': `http://${host}/`,
    'behavior.on.error': 'log',
    'report.errors.as': 'http_response',
    'reporter.result.topic.name': `\${connector}-success`,
    'reporter.error.topic.name': 'out-error',
    'reporter.error.topic.value.format': 'string',
  })
  const reports = async () =>
    Object.values(await readTopics(client, /^out-/))
      .flat()
      .map((one) => `${one.topic} ${headerText(one, 'input_record_offset')} ${one.value}`)
      .sort()
  await expect
    .poll(reports, { timeout: 60_000 })
    .toEqual(['out-error 1 got b', 'out-success 0 "got a"', 'out-success 2 "got c"'])
  const [{ configs }] = await client.admin.describeConfigs([{ type: 'topic', name: 'out-error' }])
  expect(configs['retention.ms'].value).toBe('-1')
}, 120_000)
