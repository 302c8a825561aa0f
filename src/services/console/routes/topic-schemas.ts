/** The schemas that belong to a topic or a record, and a sample value of each. */
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import { InvalidSchemaError, SerdeError } from '../../../serde/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { FORBIDDEN } from '../../common/security/rights.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import type { TopicSchema } from '../api/views.ts'
import type { Session } from '../sessions/session.ts'
import type { Router } from './router.ts'

export function addTopicSchemaRoutes(router: Router, registry: RegistryClient, guard: SubjectGuard): void {
  const add = router.requiring('request')

  const fetchSample = async (id: number, nowMs: number): Promise<string | null> => {
    try {
      return (await registry.resolveId(id)).codec().sample?.(nowMs) ?? null
    } catch (error) {
      // The schema can be shown without one.
      if (error instanceof SerdeError || error instanceof InvalidSchemaError) return null
      throw error
    }
  }

  const fetchLatest = async ({ rights, clock }: Session, subject: string): Promise<TopicSchema | null> => {
    try {
      await guard.requireOnSubject(rights, 'read', subject)
      const latest = await registry.getVersion(subject, 'latest')
      return { ...latest, sample: await fetchSample(latest.id, clock.wallMs()) }
    } catch (error) {
      if (error instanceof RegistryError && error.status === 404) return null
      if (error instanceof HttpError && error.errorCode === FORBIDDEN) return null
      throw error
    }
  }

  add('topic/schemas', async ({ session, input }) => {
    const [key, value] = await Promise.all([
      fetchLatest(session, `${input.topic}-key`),
      fetchLatest(session, `${input.topic}-value`),
    ])
    return { key, value }
  })
  add('schema', async ({ session, input }) => {
    await guard.requireOnId(session.rights, input.id)
    const { schemaType, schema, references } = await registry.getById(input.id)
    return { schemaType, schema, references }
  })
}
