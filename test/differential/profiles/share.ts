/** The APIs of share partitions and of the share coordinator. */
import type { Profile } from '../profiles.ts'

export const shareProfiles: Readonly<Record<string, Profile>> = {}
