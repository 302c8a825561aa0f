/** A kafkajs application sends a file to the nodes of `docker-compose.yml`. All three are killed, and only two return. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { Kafka } from 'kafkajs'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { kafkaOf, startConsumer } from '../../cluster/support/kafkajs-client.ts'
import { execute } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { ComposeProject, docker } from './docker-cli.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasDocker, IMAGE } from './docker-engine.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
const NODES = ['sluice-1', 'sluice-2', 'sluice-3']
const TOPIC = 'lines'
const LINES_PER_SEND = 12
const STALL_MS_MAX = 90_000

/** The project's own file, with the image under test and free ports. */
function composeProject(firstPort: number) {
  const directory = temporaryDirectory('sluice-compose-')
  const file = join(directory.path, 'docker-compose.yml')
  const text = readFileSync(join(ROOT, 'docker-compose.yml'), 'utf8')
    .replaceAll('image: sluice\n', `image: ${IMAGE}\n`)
    .replace('    build: .\n    pull_policy: build\n', '')
    .replaceAll(/, '[\d.:]+:9644'/g, '')
    .replaceAll(/\b909[234]\b/g, (port) => String(firstPort + Number(port) - 9092))
  writeFileSync(file, text)

  const project = new ComposeProject(file)
  onTestFinished(() => project.remove().finally(() => directory.remove()))

  const script = join(directory.path, 'docker/cli')
  mkdirSync(dirname(script))
  writeFileSync(
    script,
    readFileSync(join(ROOT, 'docker/cli'), 'utf8').replace('set -- sluice', `set -- ${IMAGE}`),
  )
  const env = { ...process.env, COMPOSE_PROJECT_NAME: project.name }
  /** The README's alias, run outside the project's directory. */
  const sluice = (...words: string[]) =>
    execute(['sh', script, ...words], { env, cwd: join(ROOT, 'examples') })
  return { project, sluice }
}

/** Repeats a whole send after an error, as the manual advises for crashes. A line's key is its number. */
async function sendLines(
  kafka: Kafka,
  lines: readonly string[],
  beforeSend: (sent: number) => Promise<unknown>,
): Promise<void> {
  const producer = kafka.producer({ retry: { retries: 0 } })
  await producer.connect()
  for (let sent = 0; sent < lines.length; sent += LINES_PER_SEND) {
    const messages = lines
      .slice(sent, sent + LINES_PER_SEND)
      .map((value, at) => ({ key: `${sent + at}`, value }))
    await beforeSend(sent)
    await until('a send is acknowledged', STALL_MS_MAX, () =>
      producer.send({ topic: TOPIC, messages }).catch(() => null),
    )
  }
  await producer.disconnect()
}

describe.skipIf(!hasDocker)('the Compose cluster', () => {
  beforeAll(buildImage, BUILD_TIMEOUT_MS)

  it('takes the rest of a file on two nodes after all three were killed, and a group reads every line', {
    timeout: 300_000,
  }, async () => {
    const lines = readFileSync(join(ROOT, 'package-lock.json'), 'utf8').split('\n')
    const port = await freePortWith([0, 1, 2])
    const { project, sluice } = composeProject(port)
    const kafka = kafkaOf({ bootstrap: NODES.map((_, index) => `localhost:${port + index}`).join() })
    await project.up(...NODES)
    const containers = (await project.run('ps', '--quiet')).split('\n')
    await project.run('exec', '-T', 'sluice-1', 'sluice', 'topic', 'create', TOPIC, '--partitions', '12')

    // The kill comes while sends are in flight. The last third of the file waits for it, however long Docker takes.
    let killed: Promise<unknown> | null = null
    let restarted: Promise<unknown> | null = null
    await sendLines(kafka, lines, async (sent) => {
      if (sent > lines.length / 3) killed ??= docker('kill', ...containers)
      restarted ??= killed?.then(() => docker('start', ...containers.slice(1)))
      if (sent > (2 * lines.length) / 3) await killed
    })
    await restarted

    const { consumer, inbox } = await startConsumer(kafka, 'readers', [TOPIC])
    onTestFinished(() => consumer.disconnect())
    const read = () => new Map(inbox.all.map(({ message }) => [Number(message.key), String(message.value)]))
    await expect.poll(() => read().size, { timeout: STALL_MS_MAX }).toBe(lines.length)
    expect(read()).toEqual(new Map(lines.entries()))
    expect(await docker('inspect', '--format', '{{.State.Status}}', containers[0])).toBe('exited')

    await sluice('topic', 'create', 'files', '--replication-factor', '2')
    await sluice('produce', 'files', '--file', '../LICENSE')
    expect(await sluice('consume', 'files')).toContain('Apache License')
    expect(await sluice('__complete', '--', 'group', 'describe', 'read')).toBe('readers\n')
  })
})
