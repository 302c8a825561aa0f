/** The delegation token APIs. The test's listeners are PLAINTEXT, so this compares their refusals. */
import type { Profile } from '../profiles.ts'
import { oneOf } from '../values.ts'

/** Kafka throws on an owner with a name and a null type. */
const ownerPrincipalType = oneOf(['User'], ['Group', ''])

export const tokenProfiles: Readonly<Record<string, Profile>> = {
  CreateDelegationToken: { weight: 0.3, fields: { ownerPrincipalType } },
  RenewDelegationToken: { weight: 0.2 },
  ExpireDelegationToken: { weight: 0.2 },
  DescribeDelegationToken: { weight: 0.2 },
}
