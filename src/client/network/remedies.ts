/** What an error tells the user to change when the client's security settings do not match the listener's. */

export interface Remedies {
  readonly enableTls: string
  readonly disableTls: string
  readonly trustCa: string
  readonly supplyCertificate: string
  enableSasl(usesTls: boolean): string
}

/** For users who configure the client with Kafka's properties, as those of the CLI do. */
export const propertyRemedies: Remedies = {
  enableTls: 'set security.protocol to SSL or SASL_SSL',
  disableTls: 'set security.protocol to PLAINTEXT or SASL_PLAINTEXT',
  trustCa: "add the broker's CA to ssl.truststore.location",
  supplyCertificate: 'check ssl.keystore.location',
  enableSasl: (usesTls) =>
    `set security.protocol to ${usesTls ? 'SASL_SSL' : 'SASL_PLAINTEXT'} and supply credentials`,
}

/** For users of `new Client()`. */
export const optionRemedies: Remedies = {
  enableTls: 'set the ssl option',
  disableTls: 'remove the ssl option',
  trustCa: "set ssl.ca to the broker's CA",
  supplyCertificate: 'check ssl.cert and ssl.key',
  enableSasl: () => 'set the sasl option',
}
