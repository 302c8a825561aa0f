/**
 * Configs that name a Java class. Kafka's built-in classes are understood. Any other is refused, because ignoring it
 * would change who can log in.
 */

const BUILT_IN: Readonly<Record<string, readonly string[]>> = {
  'sasl.server.callback.handler.class': [
    'PlainServerCallbackHandler',
    'ScramServerCallbackHandler',
    'OAuthBearerValidatorCallbackHandler',
    'OAuthBearerUnsecuredValidatorCallbackHandler',
  ],
  'sasl.login.callback.handler.class': [
    'OAuthBearerLoginCallbackHandler',
    'OAuthBearerUnsecuredLoginCallbackHandler',
  ],
  'sasl.client.callback.handler.class': ['SaslClientCallbackHandler', 'OAuthBearerSaslClientCallbackHandler'],
  'sasl.login.class': ['DefaultLogin', 'OAuthBearerRefreshingLogin'],
  'sasl.oauthbearer.jwt.retriever.class': [
    'DefaultJwtRetriever',
    'ClientCredentialsJwtRetriever',
    'FileJwtRetriever',
  ],
  'sasl.oauthbearer.jwt.validator.class': ['DefaultJwtValidator', 'BrokerJwtValidator', 'ClientJwtValidator'],
}

export interface Setting {
  /** With the prefix under which it was found. */
  readonly name: string
  readonly value: string
}

/** Returns undefined for a config that is unset or empty. */
export type SettingLookup = (config: string) => Setting | undefined

/** The name of one of Kafka's classes, without its package. */
export function kafkaClassName(setting: Setting | undefined): string | undefined {
  return /^(?:org\.apache\.kafka\.(?:\w+\.)*)?(\w+)$/.exec(setting?.value ?? '')?.[1]
}

export function refusePluginClasses(get: SettingLookup): void {
  for (const [config, classes] of Object.entries(BUILT_IN)) {
    const setting = get(config)
    if (setting === undefined || classes.includes(kafkaClassName(setting) ?? '')) continue
    throw new Error(
      `${setting.name}: ${JSON.stringify(setting.value)} is not supported, because Sluice cannot run Java classes; remove it, or use one of Kafka's: ${classes.join(', ')}`,
    )
  }
}
