/** The SASL configs that Sluice applies. */
export const saslConfigs: Readonly<Record<string, string>> = {
  'java.security.auth.login.config': 'JAAS file with a `KafkaServer` section. Also read from `KAFKA_OPTS`.',
  'sasl.enabled.mechanisms': 'Any of `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512` and `OAUTHBEARER`.',
  'sasl.jaas.config': "A mechanism's login module: the users of PLAIN, and the broker's own credentials.",
  'sasl.mechanism.inter.broker.protocol':
    'Mechanism with which brokers log in to each other. Defaults to the first enabled one.',
}
