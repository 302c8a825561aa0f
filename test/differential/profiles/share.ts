/** The APIs of share partitions and of the share coordinator. `test/broker/share/scenarios.ts` compares whole conversations. */
import type { Profile } from '../profiles.ts'

export const shareProfiles: Readonly<Record<string, Profile>> = {
  ShareFetch: { weight: 0 },
  ShareAcknowledge: { weight: 0 },
  InitializeShareGroupState: { weight: 0 },
  ReadShareGroupState: { weight: 0 },
  WriteShareGroupState: { weight: 0 },
  DeleteShareGroupState: { weight: 0 },
  ReadShareGroupStateSummary: { weight: 0 },
}
