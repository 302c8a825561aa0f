/** The SASL configs that Sluice applies. */
export const saslConfigs: Readonly<Record<string, string>> = {
  'java.security.auth.login.config': 'JAAS file with a `KafkaServer` section. Also read from `KAFKA_OPTS`.',
  'sasl.enabled.mechanisms': 'Any of `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512` and `OAUTHBEARER`.',
  'sasl.jaas.config': "A mechanism's login module: the users of PLAIN, and the broker's own credentials.",
  'sasl.mechanism.inter.broker.protocol': 'Mechanism with which brokers log in to each other.',
  'sasl.client.callback.handler.class': "Must be unset or one of Kafka's built-in classes.",
  'sasl.login.callback.handler.class': "Must be unset or one of Kafka's built-in classes.",
  'sasl.login.class': "Must be unset or one of Kafka's built-in classes.",
  'sasl.oauthbearer.client.credentials.client.id': "The broker's client id at the token endpoint.",
  'sasl.oauthbearer.client.credentials.client.secret': "The broker's client secret at the token endpoint.",
  'sasl.oauthbearer.clock.skew.seconds': "Tolerance for a token's `exp` and `nbf` claims.",
  'sasl.oauthbearer.expected.audience': "Accepted values of a token's `aud` claim.",
  'sasl.oauthbearer.expected.issuer': "Required value of a token's `iss` claim.",
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': 'Time between reloads of the signing keys.',
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms':
    'Longest back-off after a failed reload, and shortest time between reloads for unknown keys.',
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms':
    'First back-off after a failed reload of the signing keys.',
  'sasl.oauthbearer.jwks.endpoint.url': "The identity provider's signing keys: an https, http or file URL.",
  'sasl.oauthbearer.jwt.retriever.class': "Must be unset or one of Kafka's built-in classes.",
  'sasl.oauthbearer.jwt.validator.class': "Must be unset or one of Kafka's built-in classes.",
  'sasl.oauthbearer.scope': 'Scope that the broker requests for its own tokens.',
  'sasl.oauthbearer.sub.claim.name': 'Claim that holds the user name.',
  'sasl.oauthbearer.token.endpoint.url': 'Where the broker gets its own tokens for other brokers.',
  'sasl.plain.scram.users.enable': 'On `SASL_SSL` listeners, PLAIN also accepts the users of `sluice user`.',
  'sasl.scram.initial.users':
    'The first SCRAM users, as `SCRAM-SHA-512=[name=NAME,password=PASSWORD]`, separated by `;`.',
  'sasl.server.callback.handler.class':
    "Must be unset or one of Kafka's built-in classes. `OAuthBearerUnsecuredValidatorCallbackHandler` accepts unsigned tokens.",
}
