/** Runs Java's and librdkafka's share consumers and Kafka's share tools on Sluice and on Kafka, and compares their output. */
import { alterConfigs } from '../../../src/client/admin/configs.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { startBroker } from '../../cluster/support/broker-process.ts'
import { connectTo } from '../../faults/support/test-client.ts'
import { startKafka } from '../../integration/client-kafka.ts'
import { execute, launch } from '../../support/processes.ts'
import { java, librdkafka } from './programs.ts'

const TIMEOUT_MS = 180_000
const RECORD_COUNT = 1_000
const TOOLS = 'org.apache.kafka.tools'
const BROKER_CONFIGS = {
  'group.share.min.record.lock.duration.ms': '1000',
  'group.share.min.heartbeat.interval.ms': '500',
  'group.share.heartbeat.interval.ms': '500',
  'share.coordinator.state.topic.num.partitions': '2',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
}

interface Program {
  readonly configs?: Readonly<Record<string, string>>
  /** The program produces its own records. */
  readonly produces?: boolean
  /** `name` is that of the topic and of the group. */
  run(bootstrap: string, name: string): Promise<string>
}

async function outputOf(command: readonly string[]): Promise<string> {
  return (await execute(command, { timeout: TIMEOUT_MS })).trim()
}

/** The tool runs until it is stopped. Returns the offsets whose acknowledgement it reports, and its errors. */
async function verifiableOutput(command: readonly string[]): Promise<string> {
  const { child, exited, lines } = launch(command, {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MS,
  })
  const offsets = new Set<number>()
  let failures = 0
  for await (const line of lines()) {
    const event = line.startsWith('{') ? JSON.parse(line) : {}
    if (event.name !== 'offsets_acknowledged') continue
    if (!event.success) failures++
    else for (const partition of event.partitions) for (const offset of partition.offsets) offsets.add(offset)
    if (offsets.size === RECORD_COUNT) child.kill()
  }
  await exited
  return `${offsets.size} acknowledged, ${failures} failures`
}

function programs(): Record<string, Program> {
  const app = java('ShareApp', 'Tools')
  const python = librdkafka('librdkafka-share.py')
  const tool = (main: string, bootstrap: string, options: string) => [
    ...app.slice(0, -1),
    `${TOOLS}.${main}`,
    ...`--bootstrap-server ${bootstrap} ${options}`.split(' '),
  ]
  return {
    java: {
      configs: { 'share.isolation.level': 'read_committed', 'share.record.lock.duration.ms': '3000' },
      produces: true,
      run: (bootstrap, name) => outputOf([...app, bootstrap, name]),
    },
    librdkafka: { produces: true, run: (bootstrap, name) => outputOf([...python, bootstrap, name]) },
    console: {
      async run(bootstrap, name) {
        const options = `--topic ${name} --group ${name} --max-messages 3 --formatter-property print.delivery=true`
        const consume = (flag = '') =>
          outputOf(tool('consumer.ConsoleShareConsumer', bootstrap, options + flag))
        return [await consume(' --release'), await consume(' --reject'), await consume()].join('\n')
      },
    },
    perf: {
      async run(bootstrap, name) {
        const options = `--topic ${name} --group ${name} --num-records ${RECORD_COUNT} --threads 2 --timeout 60000`
        const lines = (await outputOf(tool('ShareConsumerPerformance', bootstrap, options))).split('\n')
        const column = lines[0].split(', ').indexOf('data.consumed.in.nMsg')
        return `${lines.at(-1).split(', ')[column]} consumed`
      },
    },
    verifiable: {
      run: (bootstrap, name) =>
        verifiableOutput(
          tool(
            'VerifiableShareConsumer',
            bootstrap,
            `--topic ${name} --group-id ${name} --acknowledgement-mode sync`,
          ),
        ),
    },
  }
}

async function runAll(bootstrap: string, all: Record<string, Program>): Promise<Record<string, string>> {
  const cluster = connectTo(bootstrap, TIMEOUT_MS)
  const producer = new Producer(cluster)
  const outputs: Record<string, string> = {}
  try {
    await cluster.retrying(() => cluster.refresh([]))
    for (const [name, { configs, produces, run }] of Object.entries(all)) {
      await createTopic(cluster, { name, partitions: 1, replicationFactor: 1, configs: {} })
      await alterConfigs(cluster, [
        {
          type: 'group',
          name,
          set: {
            'share.auto.offset.reset': 'earliest',
            'share.isolation.level': 'read_uncommitted',
            ...configs,
          },
        },
      ])
      const records = Array.from({ length: RECORD_COUNT }, (_, index) => ({ value: `job-${index}` }))
      if (!produces) await producer.send(name, records)
      outputs[name] = await run(bootstrap, name)
    }
  } finally {
    await cluster.close()
  }
  return outputs
}

/** Returns the differences. */
export async function runShareConsumers(): Promise<string[]> {
  const all = programs()
  const sluice = await startBroker({
    settings: { ...BROKER_CONFIGS, 'group.share.delivery.backoff.ms': '0' },
  })
  const actual = await runAll(sluice.bootstrap, all).finally(() => sluice.close())
  const kafka = await startKafka(BROKER_CONFIGS)
  const expected = await runAll(kafka.bootstrap[0], all).finally(() => kafka.close())
  return Object.keys(all).flatMap((name) => {
    console.log(`${name}: ${actual[name].replaceAll('\n', ' ')}`)
    return actual[name] === expected[name]
      ? []
      : [`${name} on Kafka: ${expected[name].replaceAll('\n', ' ')}`]
  })
}
