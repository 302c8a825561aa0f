/** The configs of the Elasticsearch sink. */

import { splitList } from '../../../../common/config/keys.ts'
import { placeholderKey } from '../../api/debezium.ts'
import { type ConfigKey, type ConfigOf, defineConfig, key } from '../../api/index.ts'

export const TLS_PREFIX = 'elastic.https.'

function checkUrls(urls: readonly string[]): string | undefined {
  const isValid = (url: string): boolean => /^https?:\/\//.test(url) && URL.canParse(url)
  if (urls.length === 0 || !urls.every(isValid)) return 'expected http://HOST:PORT or https://HOST:PORT'
  if (urls.some((url) => new URL(url).username + new URL(url).password !== ''))
    return 'must not contain credentials; use connection.username and connection.password'
  return undefined
}

const indexMap: ConfigKey<ReadonlyMap<string, string> | null> = {
  type: 'LIST',
  doc: 'Pairs of topic:index, for the topics whose index has another name.',
  default: null,
  parse(text) {
    const pairs = splitList(text).map((item) => item.split(/\s*:\s*/))
    if (!pairs.every((pair): pair is [string, string] => pair.length === 2 && !pair.includes('')))
      throw new Error('expected pairs such as topic:index')
    return new Map(pairs)
  },
}

const USE_ROUTER = { reason: 'name the index with topic.index.map or the RegexRouter transform' }
const NO_DATA_STREAMS = { reason: 'the sink writes to indices and aliases only', allowed: ['none'] }
const NO_KERBEROS = { reason: 'use connection.username and connection.password' }

export const elasticsearchConfig = defineConfig(
  {
    'connection.url': key.list({ doc: 'The URLs of the nodes.', importance: 'HIGH', check: checkUrls }),
    'connection.username': key.string({ doc: 'For Basic authentication.', default: '' }),
    'connection.password': key.password({ doc: 'For Basic authentication.', default: '' }),
    'elastic.security.protocol': key.choice(['PLAINTEXT', 'SSL'], {
      doc: 'With SSL, every URL must start with https://.',
      default: 'PLAINTEXT',
    }),
    'elastic.https.ssl.truststore.password': key.password({ doc: 'As in a Kafka client.', default: null }),
    'elastic.https.ssl.keystore.password': key.password({ doc: 'As in a Kafka client.', default: null }),
    'elastic.https.ssl.keystore.key': key.password({ doc: 'As in a Kafka client.', default: null }),
    'elastic.https.ssl.key.password': key.password({ doc: 'As in a Kafka client.', default: null }),
    'key.ignore': key.boolean({
      doc: 'Use TOPIC+PARTITION+OFFSET as the id.',
      default: false,
      importance: 'HIGH',
    }),
    'topic.index.map': indexMap,
    'topic.key.ignore': key.list({ doc: 'key.ignore for these topics only.', default: [] }),
    'schema.ignore': key.boolean({
      doc: 'Leave the mapping to the server.',
      default: false,
      importance: 'HIGH',
    }),
    'topic.schema.ignore': key.list({ doc: 'schema.ignore for these topics only.', default: [] }),
    'compact.map.entries': key.boolean({
      doc: 'Write a map with string keys as an object, and not as a list of entries.',
      default: true,
    }),
    'debezium.types.enabled': key.boolean({
      doc: "Index Debezium's dates, timestamps and variable decimals as such, and not as they are stored.",
      default: false,
    }),
    'unavailable.value.placeholder': placeholderKey,
    'write.method': key.choice(['insert', 'upsert'], {
      doc: 'insert replaces a document. upsert merges fields into it.',
      default: 'insert',
      aliases: ['index.write.method'],
    }),
    'external.version.header': key.string({
      doc: 'A header with the version. The default is the offset.',
      default: '',
    }),
    'behavior.on.null.values': key.choice(['fail', 'ignore', 'delete'], {
      doc: 'For tombstones.',
      default: 'fail',
    }),
    'behavior.on.malformed.documents': key.choice(['fail', 'warn', 'ignore'], {
      doc: 'For a document that the server refuses, unless errors.tolerance is all. warn and ignore log and skip it.',
      default: 'fail',
    }),
    'drop.invalid.message': key.boolean({
      doc: 'Log and skip a record that cannot become a document, unless errors.tolerance is all.',
      default: false,
    }),
    'batch.size': key.int({ doc: 'The most documents in one request.', default: 2000, min: 1 }),
    'bulk.size.bytes': key.long({
      doc: 'The size at which a request is full. -1 for none.',
      default: 5 * 2 ** 20,
      min: -1,
    }),
    'max.retries': key.int({
      doc: 'Retries in quick succession. Slower ones follow without end.',
      default: 5,
      min: 0,
    }),
    'retry.backoff.ms': key.long({
      doc: 'The first pause before a retry. It doubles.',
      default: 100,
      min: 0,
    }),
    'read.timeout.ms': key.int({ doc: 'The time limit of a request.', default: 60_000, min: 1 }),
  },
  {
    accepted: [
      /^elastic\.https\.ssl\.((key|trust)store\.(location|type)|truststore\.certificates|keystore\.certificate\.chain)$/,
      /^elastic\.https\.ssl\.(protocol|enabled\.protocols|cipher\.suites|endpoint\.identification\.algorithm)$/,
      ...['type.name', 'linger.ms', 'flush.timeout.ms', 'flush.synchronously', 'log.sensitive.data'],
      ...['max.in.flight.requests', 'max.buffered.records', 'max.connection.idle.time.ms'],
      ...['connection.timeout.ms', 'connection.compression'],
    ],
    unsupported: {
      'topic.to.external.resource.mapping': USE_ROUTER,
      'external.resource.usage': { ...USE_ROUTER, allowed: ['disabled'] },
      'data.stream.type': NO_DATA_STREAMS,
      'data.stream.dataset': NO_DATA_STREAMS,
      'data.stream.namespace': NO_DATA_STREAMS,
      'data.stream.timestamp.field': NO_DATA_STREAMS,
      'data.stream.enabled': { ...NO_DATA_STREAMS, allowed: ['false'] },
      'proxy.host': { reason: 'the sink connects directly' },
      'kerberos.user.principal': NO_KERBEROS,
      'kerberos.keytab.path': NO_KERBEROS,
      'use.autogenerated.ids': {
        reason: 'a retry would duplicate documents; use key.ignore',
        allowed: ['false'],
      },
      'key.ignore.id.strategy': {
        reason: 'the id is TOPIC+PARTITION+OFFSET',
        allowed: ['topic.partition.offset'],
      },
    },
    check(config, properties) {
      const wantsTls =
        config['elastic.security.protocol'] === 'SSL' ||
        Object.entries(properties).some(
          ([name, value]) => name.startsWith(TLS_PREFIX) && /store/.test(name) && value,
        )
      return {
        ...(wantsTls &&
          config['connection.url'].some((url) => url.startsWith('http:')) && {
            'connection.url': 'must start with https://, because TLS is configured',
          }),
        ...(!config['connection.username'] !== !config['connection.password'] && {
          'connection.username': 'must be set together with connection.password',
        }),
      }
    },
  },
)

export type ElasticsearchConfig = ConfigOf<typeof elasticsearchConfig>
