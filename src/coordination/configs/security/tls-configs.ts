/** The TLS configs that Sluice applies. */
export const tlsConfigs: Readonly<Record<string, string>> = {
  'security.inter.broker.protocol': 'Must be `PLAINTEXT`.',
  'ssl.client.auth': 'Must be `required` or unset: TLS in the quorum is always mutual.',
  'ssl.endpoint.identification.algorithm': 'An empty value disables host name verification.',
  'ssl.key.password': 'Password of an encrypted private key.',
  'ssl.keystore.certificate.chain': "The node's certificates, as PEM text.",
  'ssl.keystore.key': "The node's private key, as PEM text.",
  'ssl.keystore.location': "PEM file with the node's private key and certificates.",
  'ssl.keystore.type': 'Must be `PEM`.',
  'ssl.truststore.certificates': 'Trusted CA certificates, as PEM text.',
  'ssl.truststore.location': 'PEM file with the trusted CA certificates.',
  'ssl.truststore.type': 'Must be `PEM`.',
}
