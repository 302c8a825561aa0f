/**
 * Measures what two checks cost: the broker's validation of schema ids, and a Kafka login at the registry. It needs Linux.
 *
 *   npm run bench -- service-checks
 *
 * Rounds with and without the check alternate. Each rate is the median of five, per CPU second of the server.
 */
import { once } from 'node:events'
import { connect } from 'node:net'
import { Client } from '../../src/client/index.ts'
import { RegistryClient, writeFrame } from '../../src/serde/index.ts'
import { startBroker } from '../../test/cluster/support/broker-process.ts'
import { spawnService } from '../../test/services/support.ts'
import { cpuSeconds } from '../../test/support/process-usage.ts'

const ROUNDS = 5
const BATCHES = 1_500
const RECORDS_PER_BATCH = 250
const CONNECTIONS = 20
const REQUESTS_PER_CONNECTION = 750
const SCHEMA = { schema: '"bytes"' }

async function launch(settings = {}) {
  const broker = await startBroker({ settings })
  return { bootstrap: broker.bootstrap, child: broker.process, [Symbol.asyncDispose]: broker.close }
}

/** `work` resolves to a count, and the first round warms up. */
async function compare(
  unit: string,
  variants: Record<string, { server; work(): Promise<number> }>,
): Promise<void> {
  const rates = Object.fromEntries(Object.keys(variants).map((name) => [name, []]))
  for (let round = 0; round <= ROUNDS; round++)
    for (const [name, { server, work }] of Object.entries(variants)) {
      const before = cpuSeconds(server.child.pid)
      const count = await work()
      if (round > 0) rates[name].push(Math.round(count / (cpuSeconds(server.child.pid) - before)))
    }

  for (const [name, all] of Object.entries(rates))
    console.log(
      `${name}: ${all.toSorted((a, b) => a - b)[ROUNDS >> 1]} ${unit} per CPU second (${all.join(', ')})`,
    )
}

async function measureValidation(): Promise<void> {
  await using broker = await launch()
  const { bootstrap } = broker
  await using registry = await spawnService('registry', [bootstrap])
  await using client = new Client({ bootstrap })
  const { id } = await new RegistryClient({ url: registry.url }).register('t-value', SCHEMA)
  const records = Array(RECORDS_PER_BATCH).fill({ value: writeFrame(id, Buffer.alloc(1_019, 'x')) })

  const producing = (validates: boolean) => async () => {
    await client.admin.createTopics([
      { name: 't', partitions: 1, configs: { 'confluent.value.schema.validation': validates } },
    ])
    const producer = client.producer()
    for (let batch = 0; batch < BATCHES; batch++) await producer.send('t', records)
    await producer.close()
    await client.admin.deleteTopics(['t'])
    return BATCHES * RECORDS_PER_BATCH
  }
  await compare('records of 1 KiB', {
    'without validation': { server: broker, work: producing(false) },
    'with validation': { server: broker, work: producing(true) },
  })
}

async function lookUp(url: string, authorization: string): Promise<void> {
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  for (let count = 0; count < REQUESTS_PER_CONNECTION; count++) {
    socket.write(`GET /schemas/ids/1 HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\n\r\n`)
    const [response] = await once(socket, 'data')
    if (!String(response).startsWith('HTTP/1.1 200')) throw new Error(String(response))
  }
  socket.destroy()
}

async function measureLogin(): Promise<void> {
  const jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
  const settings = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${jaas} username="admin" password="a" user_admin="a" user_reader="r";`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  }
  await using broker = await launch(settings)
  const { bootstrap } = broker
  await using client = new Client({
    bootstrap,
    sasl: { mechanism: 'plain', username: 'admin', password: 'a' },
  })
  const acl = { resourceType: 'topic', resourceName: 't', principal: 'User:reader', operation: 'READ' }
  await client.admin.createAcls([acl])

  const start = (method: string) =>
    spawnService(
      'registry',
      [bootstrap],
      ...[
        `authentication.method=${method}`,
        'kafkastore.security.protocol=SASL_PLAINTEXT',
        'kafkastore.sasl.mechanism=PLAIN',
        `kafkastore.sasl.jaas.config=${jaas} username="admin" password="a";`,
      ].flatMap((config) => ['--set', config]),
    )
  await using open = await start('NONE')
  await new RegistryClient({ url: open.url }).register('t-value', SCHEMA)
  await using guarded = await start('KAFKA')

  const lookingUp = (server) => ({
    server,
    async work() {
      await Promise.all(
        Array.from({ length: CONNECTIONS }, () => lookUp(server.url, `Basic ${btoa('reader:r')}`)),
      )
      return CONNECTIONS * REQUESTS_PER_CONNECTION
    },
  })
  await compare('lookups by id', {
    'without a login': lookingUp(open),
    'with a Kafka login': lookingUp(guarded),
  })
}

if (process.argv[2] !== 'login') await measureValidation()
if (process.argv[2] !== 'validation') await measureLogin()
