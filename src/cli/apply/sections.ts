/** The sections of a cluster file, by name. */

import { aclSection } from './acls.ts'
import { connectorSection } from './connectors.ts'
import { quotaSection } from './quotas.ts'
import { schemaSection } from './schemas.ts'
import type { Section, SectionName } from './section.ts'
import { topicSection } from './topics.ts'
import { userSection } from './users.ts'

export const sections: Readonly<Record<SectionName, Section>> = {
  topics: topicSection,
  users: userSection,
  quotas: quotaSection,
  acls: aclSection,
  schemas: schemaSection,
  connectors: connectorSection,
}
