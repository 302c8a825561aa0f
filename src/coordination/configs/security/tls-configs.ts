/** The TLS configs that Sluice applies. */
export const tlsConfigs: Readonly<Record<string, string>> = {
  'controller.quorum.tls.mode':
    '`allow`, `prefer` and then `require` move a running quorum [to TLS](../secure/tls.md#moving-a-running-quorum-to-tls).',
  'security.inter.broker.protocol': 'Selects the inter-broker listener that is named after this protocol.',
  'ssl.allow.dn.changes': 'Lets a rotation change the distinguished name of the certificate.',
  'ssl.allow.san.changes': 'Lets a rotation remove hosts from the certificate.',
  'ssl.cipher.suites': "Allowed cipher suites, by Java's names.",
  'ssl.client.auth': 'Whether clients present a certificate: `required`, `requested` or `none`.',
  'ssl.enabled.protocols': '`TLSv1.2`, `TLSv1.3`, or both.',
  'ssl.endpoint.identification.algorithm': 'An empty value disables host name verification between nodes.',
  'ssl.key.password': 'Password of an encrypted private key.',
  'ssl.keystore.certificate.chain': "The node's certificates, as PEM text.",
  'ssl.keystore.key': "The node's private key, as PEM text.",
  'ssl.keystore.location': "File with the node's private key and certificates.",
  'ssl.keystore.password': 'Password of a JKS or PKCS12 key store.',
  'ssl.keystore.type': '`JKS`, `PKCS12` or `PEM`.',
  'ssl.principal.mapping.rules': "Rules that map a certificate's distinguished name to a user name.",
  'ssl.truststore.certificates': 'Trusted CA certificates, as PEM text.',
  'ssl.truststore.location': 'File with the trusted CA certificates.',
  'ssl.truststore.password': 'Password of a JKS or PKCS12 trust store.',
  'ssl.truststore.type': '`JKS`, `PKCS12` or `PEM`.',
}

/** As in Kafka, only the stores of a listener can change at run time. */
export function isReconfigurableTlsConfig(name: string): boolean {
  const base = /^listener\.name\.[^.]+\.(ssl\.(?:keystore\.|truststore\.|key\.password).*)$/.exec(name)?.[1]
  return base !== undefined && Object.hasOwn(tlsConfigs, base)
}
