/** The configs of delegation tokens that Sluice applies. */
export const delegationTokenConfigs: Readonly<Record<string, string>> = {
  'delegation.token.expiry.check.interval.ms': 'Time between checks for expired delegation tokens.',
  'delegation.token.expiry.time.ms': 'Time after which a delegation token expires unless it is renewed.',
  'delegation.token.max.lifetime.ms': 'Age beyond which a delegation token cannot be renewed.',
  'delegation.token.secret.key': 'Enables delegation tokens and signs them. Identical on every node.',
}
