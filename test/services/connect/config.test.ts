/** How the configs of workers, connectors and plugins are read, and where plugins are found. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { defineConfig, key, validateConfig } from '../../../src/services/connect/api/index.ts'
import { inspectConnector } from '../../../src/services/connect/config/connector-config.ts'
import { TopicPattern } from '../../../src/services/connect/config/patterns.ts'
import { Secrets } from '../../../src/services/connect/config/secrets.ts'
import { loadPluginPath } from '../../../src/services/connect/plugins/plugin-path.ts'
import { entryOf, Plugins } from '../../../src/services/connect/plugins/plugins.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { asText, workerConfig } from './runtime/support.ts'
import { recordingLog } from './test-clock.ts'

describe("a plugin's config", () => {
  const doc = ''
  it.each([
    [key.int({ doc, min: 1, max: 2 }), ' +1 ', 1],
    [key.int({ doc, min: 1, max: 2 }), '2', 2],
    [key.int({ doc, min: 1, max: 2 }), '0', 'must be at least 1'],
    [key.int({ doc }), '2147483647', 2 ** 31 - 1],
    [key.int({ doc }), '2147483648', 'must be at most 2147483647'],
    [key.int({ doc }), '1.0', 'expected an integer'],
    [key.long({ doc }), '9223372036854775807', Number.MAX_SAFE_INTEGER],
    [key.double({ doc }), '1e-1', 0.1],
    [key.double({ doc }), ' ', 'expected a number'],
    [key.double({ doc }), '1,5', 'expected a number'],
    [key.boolean({ doc }), ' FALSE', false],
    [key.list({ doc }), ' a ,, b c,', ['a', 'b c']],
    [key.choice(['Up'], { doc }), 'uP ', 'Up'],
    [key.password({ doc, check: (text) => `checked ${text.length}` }), ' a ', 'checked 1'],
  ])('of type $type reads case %#', (k, text, expected) => {
    const { config, problems } = validateConfig(defineConfig({ k }), { k: text })
    expect(problems.get('k') ?? config.k).toEqual(expected)
  })

  const definition = defineConfig(
    { a: key.int({ doc, aliases: ['old', 'older'] }), b: key.string({ doc, default: null }) },
    {
      accepted: ['ok', /^x\./],
      unsupported: { u: { reason: 'why', allowed: ['Off'] } },
      check: ({ a }) => ({ b: a === 9 ? 'crossed' : undefined }),
    },
  )
  it.each([
    [
      { older: '1', old: '2', ok: '', 'x.y': '', u: ' off' },
      { a: 2, b: null },
    ],
    [
      { a: '1', old: 'ignored', u: '' },
      { a: 1, b: null },
    ],
    [
      { okay: '', constructor: '' },
      [
        'a: is required',
        'okay: is unknown; correct or remove it',
        'constructor: is unknown; correct or remove it',
      ],
    ],
    [{ a: '9', u: 'on' }, ['b: crossed', 'u: is not supported: why']],
  ])('reads %j', (properties, expected) => {
    const { config, problems } = validateConfig(definition, properties)
    expect(problems.size > 0 ? [...problems].map((problem) => problem.join(': ')) : config).toEqual(expected)
  })

  it('has secrets that are hidden by their type, their name or their place in a URL', () => {
    const secrets = new Secrets([
      ['p.', defineConfig({ pin: key.password({ doc }), plain: key.string({ doc }) })],
    ])
    const visible = {
      'p.plain': 'a',
      pin: 'b',
      'a.password': '',
      'b.token': `\${env:T}`,
      url: `x://u:\${env:P}@h`,
    }
    const properties = {
      ...visible,
      'p.pin': 'c',
      'sasl.jaas.config': 'd',
      link: 'x://h?a=1&sslpassword=e;f',
    }
    expect(secrets.hideAll(properties)).toEqual({
      ...visible,
      'p.pin': '[hidden]',
      'sasl.jaas.config': '[hidden]',
      link: 'x://h?a=1&sslpassword=[hidden]',
    })
    expect(secrets.valuesIn({ 'p.pin': 'c', link: properties.link, pin: 'b' })).toEqual(['c', 'e;f'])
  })
})

describe("a worker's config", () => {
  it('names its topics after a group other than the default', () => {
    expect(workerConfig()).toMatchObject({
      groupId: 'connect-cluster',
      offsetFile: null,
      offsetTopic: { name: 'connect-offsets', partitions: 5, replicationFactor: 3 },
      isExactlyOnce: false,
      converters: { key: { name: 'JsonConverter' }, header: { name: 'SimpleHeaderConverter' } },
    })
    const own = workerConfig({
      'group.id': 'billing',
      'exactly.once.source.support': 'preparing',
      'config.storage.replication.factor': 1,
      'status.storage.topic': 's',
      'status.storage.partitions': -1,
      'status.storage.replication.factor': -1,
    })
    expect([own.configTopic, own.statusTopic, own.isExactlyOnce]).toEqual([
      { name: 'billing-configs', replicationFactor: 1 },
      { name: 's', partitions: 1, replicationFactor: 3 },
      false,
    ])
  })

  it.each([
    [
      { 'offset.storage.file.filename': 'f', 'exactly.once.source.support': 'enabled' },
      'needs a distributed worker',
    ],
    [{ 'connector.files': 'a.json' }, 'for a standalone worker'],
    [{ 'producer.acks': 1 }, 'producer.acks: is not supported'],
    [{ 'consumer.unknown': 1 }, 'consumer.unknown: is unknown'],
  ])('refuses %j', (configs, message) => expect(() => workerConfig(configs)).toThrow(message))
})

describe("a connector's config", () => {
  const SINK = { 'connector.class': 'FileStreamSink', topics: 'a' }
  const SOURCE = { 'connector.class': 'FileStreamSource', file: 'f', topic: 't' }
  const raw = entryOf({ type: 'source', name: 'Raw', config: { keys: {} }, usesRawBytes: true })
  const inspect = (properties, worker = {}, isTask = false) =>
    inspectConnector(
      asText({ name: 'c', ...properties }),
      { plugins: new Plugins([raw]), config: workerConfig(worker) },
      isTask,
    )

  it.each([
    [
      { ...SINK, name: 'x'.repeat(200), 'transforms.unused.type': 'x', 'value.converter.plugin.version': 1 },
      [],
    ],
    [{ ...SINK, name: 'x'.repeat(201) }, ['name']],
    [{ ...SINK, name: '' }, ['name']],
    [{ ...SINK, name: 'a\n!' }, ['name']],
    [{ ...SINK, topics: 'a b' }, ['topics']],
    [{ ...SINK, 'topics.regex': 'b' }, ['topics', 'topics.regex']],
    [{ ...SINK, topics: '' }, ['topics', 'topics.regex']],
    [{ ...SINK, topics: '', 'topics.regex': '.*' }, []],
    [
      { ...SINK, topics: '', 'topics.regex': 'd.*', 'errors.deadletterqueue.topic.name': 'dead' },
      ['topics.regex'],
    ],
    [
      { ...SINK, 'topic.creation': 1, 'transaction.boundry': 'poll' },
      ['topic.creation', 'transaction.boundry'],
    ],
    [
      { ...SOURCE, topics: 'a', 'offsets.storage.topic': 'o', 'topic.creation.enable': true },
      ['offsets.storage.topic'],
    ],
    [
      {
        ...SOURCE,
        'errors.deadletterqueue.topic.name': '',
        'errors.deadletterqueue.topic.replication.factor': 1,
        'connector.plugin.version': 1,
      },
      [],
    ],
    [
      {
        ...SOURCE,
        'topic.creation.groups': 'g',
        'topic.creation.g.include': '(',
        'topic.creation.h.include': 'a',
      },
      ['topic.creation.g.include', 'topic.creation.h.include'],
    ],
    [{ ...SOURCE, 'admin.override.client.id': 'a' }, ['admin.override.client.id']],
    [
      { ...SOURCE, 'key.converter': 'None', 'value.converter.unknown': 1 },
      ['key.converter', 'value.converter.unknown'],
    ],
    [{ ...SOURCE, 'value.converter': 'Avro' }, ['value.converter.schema.registry.url']],
    [
      {
        ...SOURCE,
        'value.converter': 'Avro',
        'value.converter.schema.registry.url': 'http://r',
        'value.converter.schema.registry.ssl.keystore.location': '/k',
      },
      ['value.converter.schema.registry.ssl.keystore.location'],
    ],
    [{ ...SOURCE, transforms: 'a,a' }, ['transforms']],
    [
      { ...SOURCE, transforms: 'a,b', 'transforms.b.type': 'RecordIsTombstone' },
      ['transforms.a.type', 'transforms.b.type'],
    ],
    [
      {
        ...SOURCE,
        transforms: 'a',
        'transforms.a.type': 'Filter',
        'transforms.a.plugin.version': 1,
        'transforms.a.other': 1,
        'transforms.a.negate': true,
      },
      ['transforms.a.other', 'transforms.a.negate'],
    ],
    [
      { ...SOURCE, transforms: 'a', 'transforms.a.type': 'Filter', 'transforms.a.predicate': 'p' },
      ['transforms.a.predicate'],
    ],
  ])('%# has problems in $1', async (properties, keys) => {
    const { config, problems } = await inspect(properties)
    expect([[...problems.keys()], config === null]).toEqual([keys, keys.length > 0])
  })

  const S3 = {
    'connector.class': 'S3Sink',
    topics: 'a',
    's3.bucket.name': 'lake',
    'flush.size': 1,
    'format.class': 'JsonFormat',
  }
  const SEARCH = { 'connector.class': 'ElasticsearchSink', topics: 'a', 'connection.url': 'http://es' }
  it.each([
    [S3, 'table.name.format', 'is ignored, because it is a config of JdbcSinkConnector'],
    [S3, 'key.ignore', 'is ignored, because it is a config of ElasticsearchSinkConnector'],
    [
      S3,
      'confluent.topic.bootstrap.servers',
      "is ignored, because it is a config of Confluent's commercial connectors",
    ],
    [SINK, 'topic.creation.default.partitions', 'is ignored, because it is a config of sources'],
    [SINK, 'transaction.boundary', 'is ignored, because it is a config of sources'],
    [SOURCE, 'topics', 'is ignored, because it is a config of sinks'],
    [
      SINK,
      'key.converter.basic.auth.user.info',
      'is ignored, because it is a config of the converters with a registry',
    ],
    [SINK, 'transforms.forgotten.type', 'is ignored, because its alias is not listed in transforms'],
    [SINK, '_comment', undefined],
  ])('%#: may have $1, which $2', async (base, name, warning) => {
    const { problems, warnings } = await inspect({ ...base, [name]: 'x' })
    expect([[...problems], warnings.get(name)]).toEqual([[], warning])
  })

  it.each([
    [S3, 'topic.dir', 'is unknown; did you mean topics.dir?'],
    [S3, 'error.tolerance', 'is unknown; did you mean errors.tolerance?'],
    [S3, 'value.converter.schema.enable', 'is unknown; did you mean value.converter.schemas.enable?'],
    [S3, 'tombstone.encoded.partition', 'is unknown; correct or remove it'],
    [SEARCH, 'connection.user', 'is unknown; did you mean connection.username?'],
    [{ 'connector.class': 'Raw' }, 'batch.size', 'is unknown; correct or remove it'],
  ])('%#: must not have $1, which could change the result', async (base, name, problem) => {
    expect([...(await inspect({ ...base, [name]: 'x' })).problems]).toEqual([[name, problem]])
  })

  it('may have any key in a task, whose connector has added it', async () => {
    expect((await inspect({ ...SOURCE, 'task.tables': '[]' }, {}, true)).problems.size).toBe(0)
  })

  it("overrides the worker's client configs, but not its security, and nothing under the policy None", async () => {
    const worker = { 'producer.linger.ms': 5, 'producer.batch.size': 9, 'consumer.client.rack': 'r' }
    const { config } = await inspect({ ...SINK, 'producer.override.linger.ms': 7 }, worker)
    expect(config).toMatchObject({
      producer: { lingerMs: 7, batchBytes: 9 },
      consumer: {
        groupId: 'connect-c',
        rack: 'r',
        isolation: 'read_committed',
        offsetReset: 'earliest',
        heartbeatIntervalMs: 1_000,
      },
    })
    expect(
      (await inspect({ ...SINK, 'consumer.override.group.protocol': 'consumer' })).config.consumer,
    ).not.toHaveProperty('heartbeatIntervalMs')
    expect([
      ...(await inspect({ ...SINK, 'consumer.override.sasl.mechanism': 'PLAIN' })).problems.values(),
    ]).toEqual([expect.stringContaining("the worker's consumer.sasl.* configs")])
    const { problems } = await inspect(
      { ...SINK, 'producer.override.linger.ms': 7 },
      { 'connector.client.config.override.policy': 'None' },
    )
    expect([...problems.values()]).toEqual([expect.stringContaining('override.policy')])
  })

  const REGISTRY = {
    'schema.registry.url': 'http://own',
    'schema.registry.basic.auth.user.info': 'u:p',
    'schema.registry.ssl.truststore.location': '/t',
  }
  it.each([
    [{}, 'Json', { 'schemas.enable': 'false' }],
    [
      { 'value.converter.decimal.format': 'NUMERIC' },
      'Json',
      { 'schemas.enable': 'false', 'decimal.format': 'NUMERIC' },
    ],
    [{ 'value.converter': ' JsonConverter ' }, 'Json', {}],
    [{ 'value.converter': 'Avro' }, 'Avro', REGISTRY],
    [
      { 'value.converter': 'Avro', 'value.converter.schema.registry.url': 'http://other' },
      'Avro',
      { 'schema.registry.url': 'http://other' },
    ],
    [{ 'connector.class': 'Raw', 'value.converter': 'Avro' }, 'ByteArray', {}],
  ])(
    "with %j has the %s converter, and the worker's registry login only for the worker's registry",
    async (own, name, properties) => {
      const { config } = await inspect(
        { ...SOURCE, ...own },
        { ...REGISTRY, 'value.converter.schemas.enable': false },
        true,
      )
      expect([config.converters.value.plugin.name, config.converters.value.properties]).toEqual([
        expect.stringContaining(`.${name}Converter`),
        properties,
      ])
    },
  )

  it.each([
    { presetUrl: 'http://preset', ownUrl: undefined, hasLogin: true },
    { presetUrl: 'http://preset', ownUrl: 'http://preset', hasLogin: true },
    { presetUrl: 'http://preset', ownUrl: 'http://other', hasLogin: false },
    { presetUrl: undefined, ownUrl: 'http://own', hasLogin: true },
    { presetUrl: undefined, ownUrl: 'http://other', hasLogin: false },
  ])(
    "has the login of the worker's converter only for the worker's registry: %j",
    async ({ presetUrl, ownUrl, hasLogin }) => {
      const prefixed = (properties) =>
        Object.fromEntries(
          Object.entries(properties).flatMap(([name, value]) =>
            value ? [[`value.converter.${name}`, value]] : [],
          ),
        )
      const login = { 'basic.auth.user.info': 'u:p', 'schema.registry.ssl.keystore.location': '/k' }
      const others = { 'use.latest.version': 'true', 'schema.registry.ssl.truststore.location': '/ca' }
      const preset = prefixed({ 'schema.registry.url': presetUrl, ...login, ...others })
      const { config } = await inspect(
        { ...SOURCE, ...prefixed({ 'schema.registry.url': ownUrl }) },
        { ...REGISTRY, 'value.converter': 'Avro', ...preset },
        true,
      )
      expect(config.converters.value.properties).toEqual({
        'schema.registry.url': ownUrl ?? presetUrl,
        ...(hasLogin && login),
        ...others,
      })
    },
  )

  it('matches whole topic names with topics.regex', () => {
    expect(['log', 'logs', 'blog'].map((topic) => new TopicPattern('(?i)LOG.?').test(topic))).toEqual([
      true,
      true,
      false,
    ])
  })
})

describe('plugins', () => {
  const plugin = (name, type = 'sink') =>
    `{ name: '${name}', type: '${type}', config: { keys: {} }, startTask() {} }`

  function load(files, ...paths) {
    const root = testDirectory()
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true })
      writeFileSync(join(root, name), text)
    }
    const log = recordingLog()
    return loadPluginPath(
      paths.map((path) => join(root, path)),
      log,
    ).then((entries) => ({ names: entries.map(({ names }) => names[0]), lines: log.lines }))
  }

  it('are loaded from modules, packages and directories of both', async () => {
    const { names, lines } = await load(
      {
        'all/package.json': '{"dependencies":{}}',
        'all/a.mjs': `export default ${plugin('A')}; export const none = null, wrong = ${plugin('W', 'converter')}, bare = { ...${plugin('X')}, config: null }, unnamed = { ...${plugin('Y')}, name: 1 }`,
        'all/a.test.mjs': 'throw new Error()',
        'all/b.cjs': `module.exports = (() => ({ b: ${plugin('B')} }))()`,
        'all/c/package.json':
          '{"main":"no.js","exports":{".":{"types":"x.d.ts","browser":null,"import":"./c.mjs"}}}',
        'all/c/c.mjs': `export const c = ${plugin('C')}`,
        'all/d.jar': '',
        'all/e.mjs': '',
        'all/notes.txt': '',
        'one/package.json': '{"type":"module"}',
        'one/index.js': `export const d = ${plugin('D')}`,
        'one/other.js': 'throw new Error()',
      },
      'all',
      'one',
      'all/a.mjs',
    )
    expect(names).toEqual(['A', 'B', 'C', 'D'])
    expect(lines).toEqual(
      [
        /^warn: Skipped .*d.jar/,
        /^warn: .*e.mjs exports no plugin/,
        /^info: Loaded plugins: A, B, C, D$/,
      ].map((line) => expect.stringMatching(line)),
    )
  })

  it('must have different names', async () => {
    await expect(
      load({ 'a.mjs': `export const a = ${plugin('A')}, b = ${plugin('A')}` }, 'a.mjs'),
    ).rejects.toThrow(/^plugin.path: cannot load .*two plugins are called A/)
  })

  it('replace a built-in one of their name, and are found by a short name only if it is unambiguous', async () => {
    const own = ['a.TwinConnector', 'b.Twin', 'io.confluent.connect.s3.S3SinkConnector'].map((name) =>
      entryOf({ type: 'sink', name }),
    )
    const plugins = new Plugins(own)
    expect(
      ['Twin', 'TwinConnector', 'b.Twin', 'S3Sink'].map((name) => own.indexOf(plugins.entry(name))),
    ).toEqual([-1, 0, 1, 2])
    expect(plugins.entry('OpensearchSink').names[0]).toContain('Elasticsearch')
    await expect(plugins.load('predicate', 'Filter')).rejects.toThrow(
      'This worker has TopicNameMatches, HasHeaderKey, RecordIsTombstone.',
    )
  })
})

describe('a password in a URL', () => {
  const secrets = new Secrets([])
  const stored = {
    'connection.url': 'jdbc:postgresql://db/shop?password=first;second half&ssl=true',
    'connection.password': 'secret',
  }
  const shown = secrets.hideAll(stored)

  it('is hidden as far as the URL parser reads it', () => {
    expect(shown['connection.url']).toBe('jdbc:postgresql://db/shop?password=[hidden]&ssl=true')
  })

  it('is restored only while the address is the same', () => {
    const moved = { ...shown, 'connection.url': 'jdbc:postgresql://elsewhere/shop' }
    expect(secrets.restore(shown, stored)).toEqual(stored)
    expect(secrets.restore(moved, stored)).toEqual(moved)
  })

  it.each([
    ['database.port', '[hidden]'],
    ['dbPort', '[hidden]'],
    ['connection_uri', '[hidden]'],
    ['jdbcUrl', '[hidden]'],
    ['connector.class', '[hidden]'],
    ['elastic.security.protocol', '[hidden]'],
    ['header.separator', '[hidden]'],
    ['report.errors.as', 'secret'],
    ['exactly.once.support', 'secret'],
    ['format.class', 'secret'],
  ])('after a change of %s is %s', (name, expected) => {
    expect(secrets.restore({ ...shown, [name]: 'x' }, stored)['connection.password']).toBe(expected)
  })
})
