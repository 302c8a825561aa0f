/** The proxy's configs, under Confluent's names. */
import { defineConfig, key } from '../../common/config/keys.ts'
import { PASSWORD_MECHANISMS } from '../common/security/logins.ts'

export const REST_CONFIG = defineConfig(
  {
    'advertised.listeners': key.list({
      doc: "The URL that starts `base_uri` and links. The default comes from the request's `Host`.",
      default: [],
    }),
    'client.sasl.mechanism': key.choice([...PASSWORD_MECHANISMS, 'oauthbearer'], {
      doc: "The mechanism with which the callers' passwords are checked. The default is the profile's, or else SCRAM-SHA-512.",
      default: null,
    }),
    'producer.acks': key.choice(['all', '-1', '1', '0'], { doc: "As in Kafka's producer.", default: 'all' }),
    'producer.compression.type': key.choice(['none', 'gzip', 'snappy', 'lz4', 'zstd'], {
      doc: 'The codec of the batches.',
      default: 'none',
    }),
    'producer.linger.ms': key.long({ doc: 'How long a batch waits for more records.', default: 0, min: 0 }),
    // Shorter than the client's default, because an HTTP request is waiting.
    'producer.delivery.timeout.ms': key.long({
      doc: 'The time limit of a write, including its retries.',
      default: 30_000,
      min: 1,
    }),
    'consumer.auto.offset.reset': key.choice(['earliest', 'latest', 'none'], {
      doc: 'Where a consumer starts without a commit. If no policy is set, it starts at the end, and continues at the oldest record if retention overtakes it.',
      default: null,
    }),
    'consumer.isolation.level': key.choice(['read_committed', 'read_uncommitted'], {
      doc: 'Whether consumers get the records of open and aborted transactions.',
      default: 'read_committed',
    }),
    'consumer.request.timeout.ms': key.long({
      doc: 'How long a poll waits for records, unless it sets its own timeout.',
      default: 1_000,
      min: 0,
    }),
    'consumer.instance.timeout.ms': key.long({
      doc: 'The idle time after which a consumer instance ends.',
      default: 300_000,
      min: 1,
    }),
    'consumer.instances.max': key.long({ doc: 'The most consumer instances.', default: 500, min: 1 }),
  },
  {
    families: {
      'client.security.protocol, client.ssl.*, client.sasl.*':
        "Kafka's client configs, for the cluster. With SASL, callers log in with their own credentials. To let them share the proxy's, set `authentication.method` to `BASIC`, `BEARER` or `NONE`.",
    },
  },
)
