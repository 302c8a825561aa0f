/** The broker configs of TLS, SASL, delegation tokens and ACLs. */
import { key } from './entry.ts'

export const securityEntries = {
  'allow.everyone.if.no.acl.found': key.boolean({
    doc: 'Allows every operation on a resource that has no ACLs.',
    default: false,
    undescribed: true,
  }),
  'authorizer.class.name': key.string({
    doc: '`StandardAuthorizer` enables [ACLs](../secure/acls.md).',
    default: '',
  }),
  'connection.failed.authentication.delay.ms': key.int({
    doc: 'Delay before a failed SASL login is reported.',
    default: 100,
    min: 0,
  }),
  'connections.max.reauth.ms': key.long({
    doc: 'Longest SASL session before the client must log in again; 0 means no limit.',
    default: 0,
  }),
  'controller.quorum.tls.mode': key.choice(['allow', 'prefer', 'require'], {
    doc: '`allow`, `prefer` and then `require` move a running quorum [to TLS](../secure/tls.md#moving-a-running-quorum-to-tls).',
    default: 'require',
    undescribed: true,
  }),
  'delegation.token.expiry.check.interval.ms': key.long({
    doc: 'Time between checks for expired delegation tokens.',
    default: 3_600_000,
    min: 1,
  }),
  'delegation.token.expiry.time.ms': key.long({
    doc: 'Time after which a delegation token expires unless it is renewed.',
    default: 86_400_000,
    min: 1,
  }),
  'delegation.token.max.lifetime.ms': key.long({
    doc: 'Age beyond which a delegation token cannot be renewed.',
    default: 604_800_000,
    min: 1,
  }),
  'delegation.token.secret.key': key.password({
    doc: 'Enables delegation tokens and signs them. Identical on every node.',
    default: null,
  }),
  'java.security.auth.login.config': key.string({
    doc: 'JAAS file with a `KafkaServer` section. Also read from `KAFKA_OPTS`.',
    default: null,
    undescribed: true,
  }),
  'sasl.client.callback.handler.class': key.string({
    doc: "Must be unset or one of Kafka's built-in classes.",
    default: null,
    kafkaType: 'CLASS',
  }),
  'sasl.enabled.mechanisms': key.list({
    doc: 'Any of `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512` and `OAUTHBEARER`.',
    default: ['GSSAPI'],
    update: 'per-broker',
  }),
  'sasl.jaas.config': key.password({
    doc: "A mechanism's login module: the users of PLAIN, and the broker's own credentials.",
    default: null,
    update: 'per-broker',
  }),
  'sasl.login.callback.handler.class': key.string({
    doc: "Must be unset or one of Kafka's built-in classes.",
    default: null,
    kafkaType: 'CLASS',
  }),
  'sasl.login.class': key.string({
    doc: "Must be unset or one of Kafka's built-in classes.",
    default: null,
    kafkaType: 'CLASS',
  }),
  'sasl.mechanism.inter.broker.protocol': key.string({
    doc: 'Mechanism with which brokers log in to each other.',
    default: 'GSSAPI',
    defaultText: 'The first enabled mechanism',
    update: 'per-broker',
  }),
  'sasl.oauthbearer.client.credentials.client.id': key.string({
    doc: "The broker's client id at the token endpoint.",
    default: null,
  }),
  'sasl.oauthbearer.client.credentials.client.secret': key.password({
    doc: "The broker's client secret at the token endpoint.",
    default: null,
  }),
  'sasl.oauthbearer.clock.skew.seconds': key.int({
    doc: "Tolerance for a token's `exp` and `nbf` claims.",
    default: 30,
  }),
  'sasl.oauthbearer.expected.audience': key.list({
    doc: "Accepted values of a token's `aud` claim.",
    default: [],
  }),
  'sasl.oauthbearer.expected.issuer': key.string({
    doc: "Required value of a token's `iss` claim.",
    default: null,
  }),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': key.long({
    doc: 'Time between reloads of the signing keys.',
    default: 3_600_000,
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': key.long({
    doc: 'Longest back-off after a failed reload, and shortest time between reloads for unknown keys.',
    default: 10_000,
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': key.long({
    doc: 'First back-off after a failed reload of the signing keys.',
    default: 100,
  }),
  'sasl.oauthbearer.jwks.endpoint.url': key.string({
    doc: "The identity provider's signing keys: an https, http or file URL.",
    default: null,
  }),
  'sasl.oauthbearer.jwt.retriever.class': key.string({
    doc: "Must be unset or one of Kafka's built-in classes.",
    default: 'org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever',
    kafkaType: 'CLASS',
  }),
  'sasl.oauthbearer.jwt.validator.class': key.string({
    doc: "Must be unset or one of Kafka's built-in classes.",
    default: 'org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator',
    kafkaType: 'CLASS',
  }),
  'sasl.oauthbearer.scope': key.string({
    doc: 'Scope that the broker requests for its own tokens.',
    default: null,
  }),
  'sasl.oauthbearer.sub.claim.name': key.string({ doc: 'Claim that holds the user name.', default: 'sub' }),
  'sasl.oauthbearer.token.endpoint.url': key.string({
    doc: 'Where the broker gets its own tokens for other brokers.',
    default: null,
  }),
  'sasl.plain.scram.users.enable': key.boolean({
    doc: 'On `SASL_SSL` listeners, PLAIN also accepts the users of `sluice user`.',
    default: false,
  }),
  'sasl.scram.initial.users': key.password({
    doc: 'The first SCRAM users, as `SCRAM-SHA-512=[name=NAME,password=PASSWORD]`, separated by `;`.',
    default: null,
    undescribed: true,
  }),
  'sasl.server.callback.handler.class': key.string({
    doc: "Must be unset or one of Kafka's built-in classes. `OAuthBearerUnsecuredValidatorCallbackHandler` accepts unsigned tokens.",
    default: null,
    kafkaType: 'CLASS',
  }),
  'sasl.server.max.receive.size': key.int({ doc: 'Largest request before a SASL login.', default: 524_288 }),
  'security.downgrade.enable': key.boolean({
    doc: 'Lets a node start [with less security](../secure/security.md#removing-security) than it last ran with.',
    default: false,
  }),
  'security.inter.broker.protocol': key.choice(['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'], {
    doc: 'Selects the inter-broker listener that is named after this protocol.',
    default: 'PLAINTEXT',
  }),
  'ssl.allow.dn.changes': key.boolean({
    doc: 'Lets a rotation change the distinguished name of the certificate.',
    default: false,
  }),
  'ssl.allow.san.changes': key.boolean({
    doc: 'Lets a rotation remove hosts from the certificate.',
    default: false,
  }),
  'ssl.cipher.suites': key.list({
    doc: "Allowed cipher suites, by Java's names.",
    default: [],
    update: 'per-broker',
  }),
  'ssl.client.auth': key.choice(['required', 'requested', 'none'], {
    doc: 'Whether clients present a certificate: `required`, `requested` or `none`.',
    default: 'none',
    defaultText: '',
    update: 'per-broker',
  }),
  'ssl.enabled.protocols': key.list({
    doc: '`TLSv1.2`, `TLSv1.3`, or both.',
    default: ['TLSv1.2', 'TLSv1.3'],
    update: 'per-broker',
  }),
  'ssl.endpoint.identification.algorithm': key.string({
    doc: 'An empty value disables host name verification between nodes.',
    default: 'https',
    update: 'per-broker',
  }),
  'ssl.key.password': key.password({
    doc: 'Password of an encrypted private key.',
    default: null,
    update: 'per-broker',
  }),
  'ssl.keystore.certificate.chain': key.password({
    doc: "The node's certificates, as PEM text.",
    default: null,
    update: 'per-broker',
  }),
  'ssl.keystore.key': key.password({
    doc: "The node's private key, as PEM text.",
    default: null,
    update: 'per-broker',
  }),
  'ssl.keystore.location': key.string({
    doc: "File with the node's private key and certificates.",
    default: null,
    update: 'per-broker',
  }),
  'ssl.keystore.password': key.password({
    doc: 'Password of a JKS or PKCS12 key store.',
    default: null,
    update: 'per-broker',
  }),
  'ssl.keystore.type': key.string({ doc: '`JKS`, `PKCS12` or `PEM`.', default: 'JKS', update: 'per-broker' }),
  'ssl.principal.mapping.rules': key.string({
    doc: "Rules that map a certificate's distinguished name to a user name.",
    default: 'DEFAULT',
  }),
  'ssl.truststore.certificates': key.password({
    doc: 'Trusted CA certificates, as PEM text.',
    default: null,
    update: 'per-broker',
  }),
  'ssl.truststore.location': key.string({
    doc: 'File with the trusted CA certificates.',
    default: null,
    update: 'per-broker',
  }),
  'ssl.truststore.password': key.password({
    doc: 'Password of a JKS or PKCS12 trust store.',
    default: null,
    update: 'per-broker',
  }),
  'ssl.truststore.type': key.string({
    doc: '`JKS`, `PKCS12` or `PEM`.',
    default: 'JKS',
    update: 'per-broker',
  }),
  'super.users': key.string({
    doc: 'Principals that ACLs do not restrict, separated by semicolons.',
    default: null,
    undescribed: true,
  }),
}
