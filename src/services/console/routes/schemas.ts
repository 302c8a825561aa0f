/** Subjects and their schemas. The registry sees only the console, so the user's rights in Kafka are checked here. */

import type { RegistryClient } from '../../../serde/registry/client.ts'
import type { SubjectAccess } from '../../common/security/rights.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import type { COMPATIBILITY_LEVELS } from '../api/constants.ts'
import type { Call, Router } from './router.ts'

interface SubjectInput {
  readonly subject: string
  readonly references?: readonly { readonly subject: string }[]
}

export function addSchemaRoutes(router: Router, registry: RegistryClient, guard: SubjectGuard): void {
  const add = router.requiring('request')

  /** Returns the input's subject. */
  const authorize = async (
    access: SubjectAccess,
    { session, input }: Call<SubjectInput>,
  ): Promise<string> => {
    await guard.requireOnSubject(session.rights, access, input.subject)
    await session.rights.requireOnSubjects('read', input.references?.map(({ subject }) => subject) ?? [])
    return input.subject
  }

  add('subjects', async ({ session }) => {
    const subjects = await registry.listSubjects()
    const readable = await session.rights.subjectsWith('read', subjects)
    return subjects.filter((subject) => readable.has(subject))
  })
  add('subject', async (call) => {
    const subject = await authorize('read', call)
    const [versions, config] = await Promise.all([
      registry.listVersions(subject),
      registry.getConfig(subject, { defaultToGlobal: true }),
    ])
    return { versions, compatibility: config?.compatibilityLevel ?? 'BACKWARD' }
  })
  add('subject/version', async (call) =>
    registry.getVersion(await authorize('read', call), call.input.version),
  )
  add('subject/check', async (call) => {
    const { subject: _, ...schema } = call.input
    return await registry.checkCompatibility(await authorize('read', call), schema)
  })

  add('subject/register', async (call) => {
    const { subject: _, ...schema } = call.input
    const { id } = await registry.register(await authorize('write', call), schema)
    return { id }
  })
  add('subject/set-compatibility', async (call) => {
    const compatibilityLevel = call.input.compatibility as (typeof COMPATIBILITY_LEVELS)[number]
    await registry.setConfig({ compatibilityLevel }, await authorize('write', call))
  })
  add('subject/delete', async (call) => {
    await registry.deleteSubject(await authorize('write', call))
  })
}
