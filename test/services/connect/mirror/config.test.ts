import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { nodeServiceWorld } from '../../../../src/services/common/world.ts'
import { readMirrorConfig } from '../../../../src/services/connect/mirror/mirror-config.ts'
import { testDirectory } from '../../../support/test-directory.ts'

const directory = testDirectory(afterAll)

const BASE = `clusters = A, B
A.bootstrap.servers = a1:9092, a2:9092
B.bootstrap.servers = b1:9092
A->B.enabled = true
`

function read(text: string | Buffer, selection = {}) {
  const configFile = join(directory, 'mm2.properties')
  writeFileSync(configFile, text)
  return readMirrorConfig({ configFile, overrides: [], ...selection }, nodeServiceWorld)
}

describe('mm2.properties', () => {
  it('lets a flow override a cluster, and a cluster the global configs', async () => {
    writeFileSync(join(directory, 'secrets'), 'password=s3cret')
    const text = `${BASE}B->A.enabled=true
      topics = orders.*, payments
      B->A.topics.blacklist = orders-test
      B->A.topics = orders.*
      replication.factor=1
      checkpoints.topic.replication.factor=1
      offset.storage.replication.factor=1
      B.offset.storage.replication.factor=2
      B.exactly.once.source.support=enabled
      B.producer.compression.type=lz4
      A.consumer.max.poll.records=7
      A.consumer.isolation.level=read_committed
      config.providers=file
      config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
      A.security.protocol=SASL_PLAINTEXT
      A.sasl.mechanism=PLAIN
      A.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
        username="ada" password="\${file:${directory}/secrets:password}";`
    expect((await read(text)).flows).toMatchObject([
      {
        name: 'A',
        source: { connection: { bootstrap: ['a1:9092', 'a2:9092'], sasl: { password: 's3cret' } } },
        target: { connection: { bootstrap: ['b1:9092'], sasl: undefined } },
        config: { topics: ['orders.*', 'payments'], 'sync.group.offsets.enabled': false },
        consumer: { 'max.poll.records': '7' },
        worker: { 'offset.storage.replication.factor': '2', 'producer.compression.type': 'lz4' },
      },
      {
        name: 'B',
        config: { topics: ['orders.*'], 'topics.exclude': ['orders-test'] },
        worker: { 'offset.storage.replication.factor': '1' },
      },
    ])
    expect((await read(text, { to: 'A' })).flows.map(({ name }) => name)).toEqual(['B'])
  })

  it("passes the process's own configs on, and accepts those without an effect", async () => {
    const { flows, service } = await read(`${BASE}listeners = 127.0.0.1:1
      authentication.method = BASIC
      admin.request.timeout.ms = 1
      admin.timeout.ms = 1
      consumer.poll.timeout.ms = 1
      consumer.auto.offset.reset = EARLIEST
      A.client.id = x
      A.session.timeout.ms = 1
      A->B.mirror.name = own`)
    expect([service.text('listeners'), service.text('authentication.method')]).toEqual([
      '127.0.0.1:1',
      'BASIC',
    ])
    expect(flows.map(({ name, consumer, worker }) => [name, consumer, worker])).toEqual([
      ['own', { 'auto.offset.reset': 'EARLIEST' }, {}],
    ])
  })

  it('reads a file that Windows has saved', async () => {
    const { flows } = await read(Buffer.from(`\uFEFF${BASE.replaceAll('\n', ' \r\n')}`, 'utf16le'))
    expect(flows).toMatchObject([{ target: { connection: { bootstrap: ['b1:9092'] } } }])
  })

  it.each([
    ['A->B.topic = orders', 'A->B.topic: is unknown'],
    ['A->C.enabled = true', 'A->C.enabled: must start with'],
    ['A.topics = orders', 'A.topics: belongs to a flow'],
    ['topics = orders # only these', 'topics: has a space'],
    ['topics = (?!a).*', 'without lookaround'],
    ['A->B.enabled = yes', 'A->B.enabled: expected one of true, false'],
    ['A->B.enabled = false', 'No flow is enabled'],
    ['replication.policy.class = com.example.Policy', 'replication.policy.class: expected one of'],
    ['A->B.transforms = route', 'A->B.transforms: is not supported'],
    ['refresh.topics.enabled = false', 'refresh.topics.enabled: is not supported'],
    ['A.consumer.auto.offset.reset = latest', 'it is always earliest'],
    ['A.consumer.sasl.mechanism = PLAIN', 'set ALIAS.sasl.mechanism'],
    ['B.producer.acks = 1', 'B.producer.acks: is not supported'],
    ['B.ssl.truststore.location = x', 'security.protocol is not set'],
    ['B.bootstrap.servers =', 'B.bootstrap.servers: is required'],
    ['clusters = A, A', 'needs two or more aliases'],
    ['clusters = A, B.C', 'a name has 1 to 100'],
    ['C.bootstrap.servers = c:9092', 'must start with ALIAS.'],
    ['A->A.enabled = true', 'must start with ALIAS.'],
    ['A->B.sasl.mechanism = PLAIN', 'set ALIAS.sasl.mechanism'],
    ['A->B.source.consumer.override.ssl.key = x', 'set ALIAS.ssl.key'],
    ['target.producer.linger.ms = 1', 'is unknown'],
    ['admin.linger.ms = 1', 'admin.linger.ms: is not supported'],
    ['consumer.linger.ms = 1', 'consumer.linger.ms: is unknown'],
    ['groups = "a"', 'has a quote or a comment'],
    [
      'clusters = A, B, C\nC->B.enabled = true\nbootstrap.servers = c:1\nmirror.name = x',
      'mirror.name: must differ',
    ],
    ['sync.acls.scope = all', 'needs topics that keep their names'],
  ])('refuses %s', async (line, message) => {
    await expect(read(BASE + line)).rejects.toThrow(message)
  })
})
