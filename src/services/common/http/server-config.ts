/** The configs that every service has: its listener, its logins and its log. */
import { defineConfig, key } from '../../../common/config/keys.ts'
import { LOG_LEVELS } from '../../../runtime/log.ts'
import { PASSWORD_MECHANISMS } from '../security/logins.ts'

export const SERVER_CONFIG = defineConfig({
  listeners: key.list({
    doc: "One `http` or `https` address. The default is `http://127.0.0.1` with the service's port. Also `--listen`.",
    default: [],
  }),
  'host.name': key.string({
    doc: "Where other instances reach this one. The default is the listener's host, or else the machine's name.",
    default: null,
  }),
  'log.level': key.choice(LOG_LEVELS, { doc: 'The least severe messages that are logged.', default: 'info' }),
  'max.request.body.size': key.long({
    doc: 'In bytes. A larger body gets status 413. The default is 512 KiB for Connect, 2 MiB for SQL, 4 MiB for the registry, and 8 MiB for the REST Proxy and the console.',
    default: null,
    min: 1,
  }),
  'allowed.hosts': key.list({
    doc: 'The names that the `Host` header may have, besides `localhost`, `host.name` and IP addresses. This stops DNS rebinding. The header is checked if the service listens on loopback, or if you set this config. `*` allows every name.',
    default: [],
  }),
  'access.control.allow.origin': key.list({
    doc: 'The websites whose pages may call the service. Requests from any other origin get status 403.',
    default: [],
  }),
  'access.control.allow.methods': key.string({
    doc: 'The methods that those pages may use.',
    default: 'GET,POST,PUT,PATCH,DELETE,HEAD',
  }),
  'access.control.allow.headers': key.string({
    doc: 'The headers that those pages may send.',
    default: 'authorization,content-type,accept',
  }),
  'authentication.method': key.choice(['NONE', 'KAFKA', 'BASIC', 'BEARER', 'BASIC,BEARER'], {
    doc: 'How callers log in. With `KAFKA`, they use their Kafka logins. That is the default under `sluice start --with` and in the files of `sluice init`, if the service has a Kafka login.',
    default: 'NONE',
  }),
  'authentication.realm': key.string({
    doc: 'The realm in the `WWW-Authenticate` header.',
    default: 'sluice',
  }),
  'authentication.sasl.mechanism': key.choice(PASSWORD_MECHANISMS, {
    doc: "For `KAFKA`: the SASL mechanism with which the callers' passwords are checked. The default is the service's own, or else SCRAM-SHA-512.",
    default: null,
  }),
  'authentication.password.file': key.string({
    doc: "For `BASIC`: a file in Jetty's format, with lines such as `ada: secret,admin`. A password is plain text or `MD5:hex`. JAAS modules are not supported.",
    default: null,
  }),
  'authentication.roles': key.list({
    doc: 'If it is set, a user of the password file needs one of these roles.',
    default: [],
  }),
  'oauthbearer.jwks.endpoint.url': key.string({
    doc: "For `BEARER`: the identity provider's signing keys. Signed tokens are checked as the broker checks them.",
    default: null,
  }),
  'oauthbearer.expected.issuer': key.string({
    doc: "Required value of a token's `iss` claim.",
    default: null,
  }),
  'oauthbearer.expected.audience': key.list({
    doc: "Accepted values of a token's `aud` claim.",
    default: [],
  }),
  'oauthbearer.sub.claim.name': key.string({ doc: 'The claim that holds the user name.', default: 'sub' }),
  'metrics.authorization.enable': key.boolean({
    doc: 'Restricts `/metrics` to the callers that may see connectors. Otherwise any login is enough.',
    default: false,
  }),
})

/** Connect and the mirror have these under `listeners.https.`. */
export const LISTENER_TLS_CONFIG = defineConfig(
  {
    'ssl.client.authentication': key.choice(['none', 'requested', 'required'], {
      doc: '`required` admits only clients with a certificate from the trust store. The default is `ssl.client.auth`.',
      default: null,
    }),
    'ssl.client.auth': key.choice(['none', 'requested', 'required', 'true', 'false'], {
      doc: "The older name. Confluent's services write it as a boolean, and Kafka Connect as a mode.",
      default: 'none',
    }),
  },
  {
    families: {
      'ssl.keystore.*, ssl.key.password, ssl.enabled.protocols, ssl.cipher.suites':
        "The certificate and the protocols of an `https` listener, in the broker's formats. A changed file is reloaded.",
      'ssl.truststore.*':
        "The authorities of the clients' certificates. An intermediate CA in the store is trusted without its root, but then its expiry is checked only at startup. Instances use both stores to call each other.",
    },
  },
)
