/** The console's configs. */
import { defineConfig, key } from '../../common/config/keys.ts'
import { securityProtocols } from '../../security/security-protocol.ts'
import { MECHANISMS } from './api/views.ts'

export const CONSOLE_CONFIG = defineConfig(
  {
    'kafka.security.protocol': key.choice(securityProtocols, {
      doc: '`SASL_SSL` and `SASL_PLAINTEXT` turn the login on. The default comes from the profile.',
      default: null,
    }),
    'kafka.sasl.mechanism': key.choice(MECHANISMS, {
      doc: "What the login form offers first. The default is the profile's, or else SCRAM-SHA-512.",
      default: null,
    }),
    'connect.url': key.string({
      doc: "Enables the pages of Connect. The worker may be Kafka's. Also `--connect`.",
      default: null,
    }),
    'sql.url': key.string({ doc: 'Enables the pages of SQL. Also `--sql`.', default: null }),
    'read.only': key.boolean({ doc: "Refuses every change, whatever the user's rights.", default: false }),
    'unreachable.service.hint': key.string({
      doc: 'What a page advises while its service cannot be reached. If it is set, the overview does not count such a service as a problem.',
      default: null,
    }),
    'usage.price.file': key.string({ doc: 'The price file, which is read at startup.', default: null }),
    'cluster.name': key.string({ doc: 'The name of the first cluster.', default: 'default' }),
    'additional.clusters': key.list({ doc: 'The names of further clusters.', default: [] }),
    'mask.exempt.services': key.boolean({
      doc: 'Allows SQL and Connect, although they bypass the masks.',
      default: false,
    }),
  },
  {
    families: {
      'kafka.ssl.*': "Kafka's client configs, for the cluster. The default comes from the profile.",
      'connect.basic.auth.user.info, connect.ssl.*, sql.basic.auth.user.info, sql.ssl.*':
        'How the console connects to those services.',
      'cluster.NAME.*':
        'The configs of one of `additional.clusters`, such as `cluster.NAME.kafka.bootstrap.servers`. The masks and `read.only` of the first cluster apply to it too.',
    },
  },
)

/** Under `mask.RULE.`. */
export const MASK_CONFIG = defineConfig({
  topics: key.list({
    doc: 'Names, or patterns with `*` and `?`. `.*` counts as `*`. Include the topics that queries, connectors and applications derive from them.',
    default: [],
  }),
  fields: key.list({
    doc: 'Names of fields and headers. They match at any depth of a key, a value or a header, ignoring case, spaces, `_` and `-`. Of `customer.email`, only `email` counts.',
    default: [],
  }),
  key: key.boolean({ doc: 'Hides whole keys.', default: false }),
})
