/**
 * Collects the logs of two services in one topic, and archives them in one file, while a log is rotated.
 *
 *   sluice connect start --set plugin.path=examples/connect/parse-log-line.js
 *   node examples/connect/log-aggregation.js [URL] [DIRECTORY]
 */
import { appendFile, mkdir, readFile, rename } from 'node:fs/promises'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const [url = 'http://127.0.0.1:8083', directory = 'data/logs'] = process.argv.slice(2)
const pathOf = (name) => resolve(directory, name)
const log = (name, line) => appendFile(pathOf(name), `${new Date().toISOString()} ${line}\n`)

async function putConnector(name, config) {
  const response = await fetch(`${url}/connectors/${name}/config`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ 'key.converter': 'StringConverter', ...config }),
  })
  if (!response.ok) throw new Error((await response.json()).message)
}

async function archivedLines(count = 0) {
  for (; ; await sleep(100)) {
    const lines = (await readFile(pathOf('all.jsonl'), 'utf8').catch(() => '')).split('\n').slice(0, -1)
    if (lines.length >= count) return lines
  }
}

await mkdir(directory, { recursive: true })
const earlier = (await archivedLines()).length
for (const service of ['web', 'payments']) {
  await log(`${service}.log`, 'INFO started')
  await putConnector(`${service}-log`, {
    'connector.class': 'FileStreamSource',
    file: pathOf(`${service}.log`),
    topic: 'logs',
    'topic.creation.default.partitions': 3,
    transforms: 'parse',
    'transforms.parse.type': 'ParseLogLine',
    'transforms.parse.service': service,
    'value.converter.schemas.enable': false,
  })
}
await putConnector('archive', {
  'connector.class': 'FileStreamSink',
  topics: 'logs',
  file: pathOf('all.jsonl'),
  'value.converter': 'StringConverter',
})
await archivedLines(earlier + 2)

await log('web.log', 'WARN rotating')
await rename(pathOf('web.log'), pathOf('web.log.1'))
await log('web.log', 'ERROR disk full')

for (const line of (await archivedLines(earlier + 4)).slice(earlier)) {
  const { service, level, message } = JSON.parse(line)
  console.log(`${service} ${level} ${message}`)
}
