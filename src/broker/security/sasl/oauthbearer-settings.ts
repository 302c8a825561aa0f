/** Builds a listener's token validator from its configs. Unlike in Kafka, unsigned tokens are never the default. */
import { staticDefault } from '../../../coordination/configs/supported-configs.ts'
import type { World } from '../../../runtime/world.ts'
import { type EndpointAccess, OAuthEndpoint } from '../../../security/sasl/oauth-endpoint.ts'
import { kafkaClassName } from '../../../security/sasl/plugin-classes.ts'
import {
  type SignedTokenRules,
  signedTokenValidator,
  type TokenValidator,
  type UnsignedTokenRules,
  unsignedTokenValidator,
} from '../../../security/sasl/token-validator.ts'
import { configList } from '../../config/config-list.ts'
import type { MechanismSettings } from './sasl-settings.ts'

const JWKS_URL = 'sasl.oauthbearer.jwks.endpoint.url'
const ISSUER = 'sasl.oauthbearer.expected.issuer'
const SUBJECT_CLAIM = 'sasl.oauthbearer.sub.claim.name'
const HANDLER = 'sasl.server.callback.handler.class'
const UNSECURED_HANDLER = 'OAuthBearerUnsecuredValidatorCallbackHandler'

export async function openTokenValidator(
  settings: MechanismSettings,
  world: Pick<World, 'clock' | 'log'> & EndpointAccess,
): Promise<TokenValidator> {
  const { listener } = settings
  if (kafkaClassName(settings.get(HANDLER)) === UNSECURED_HANDLER) {
    world.log.warn(
      `Listener ${listener} accepts unsigned OAUTHBEARER tokens, so clients can choose their user name`,
    )
    return unsignedTokenValidator(unsignedRules(settings), world.clock)
  }
  const rules = signedRules(settings, world)
  if (rules.issuer === undefined)
    world.log.warn(`Listener ${listener} does not check the issuer of tokens; set ${ISSUER}`)
  return signedTokenValidator(rules, world).catch((error: Error) => {
    throw new Error(`${JWKS_URL}: cannot use ${rules.keys.location}: ${error.message}`)
  })
}

function signedRules(settings: MechanismSettings, access: EndpointAccess): SignedTokenRules {
  const url = settings.get(JWKS_URL)
  if (url === undefined)
    throw new Error(
      `${JWKS_URL}: listener ${settings.listener} enables OAUTHBEARER and needs the keys of the identity provider. To accept unsigned tokens in development, set ${settings.prefix}${HANDLER}=${UNSECURED_HANDLER}`,
    )
  return {
    keys: new OAuthEndpoint(url, access),
    timing: {
      refreshMs: settings.integer('sasl.oauthbearer.jwks.endpoint.refresh.ms', 1),
      backoffMs: settings.integer('sasl.oauthbearer.jwks.endpoint.retry.backoff.ms', 1),
      backoffMsMax: settings.integer('sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms', 1),
    },
    issuer: settings.get(ISSUER)?.value,
    audience: configList(settings.get('sasl.oauthbearer.expected.audience')?.value),
    subjectClaim: settings.get(SUBJECT_CLAIM)?.value ?? staticDefault(SUBJECT_CLAIM),
    skewMs: 1_000 * settings.integer('sasl.oauthbearer.clock.skew.seconds', 0),
  }
}

/** Kafka configures this validator through options of the login module. */
function unsignedRules(settings: MechanismSettings): UnsignedTokenRules {
  const login = settings.login()
  const option = (name: string): string | undefined =>
    login?.options.get(`unsecuredValidator${name}`)?.trim() || undefined
  const skewMs = Number(option('AllowableClockSkewMs') ?? 0)
  if (!(skewMs >= 0))
    throw new Error(`${login?.origin}: unsecuredValidatorAllowableClockSkewMs is not a number`)
  return {
    subjectClaim: option('PrincipalClaimName') ?? 'sub',
    scopeClaim: option('ScopeClaimName') ?? 'scope',
    requiredScopes: option('RequiredScope')?.split(/\s+/) ?? [],
    skewMs,
  }
}
