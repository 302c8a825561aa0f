/** The delegation token APIs. */
import type { Profile } from '../profiles.ts'

export const tokenProfiles: Readonly<Record<string, Profile>> = {}
