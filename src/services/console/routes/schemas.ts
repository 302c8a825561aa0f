/** Subjects and their schemas. The registry sees only the console, so the user's rights in Kafka are checked here. */

import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import type { SubjectAccess } from '../../common/security/rights.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import type { COMPATIBILITY_LEVELS } from '../api/constants.ts'
import type { Call, Router } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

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

  const fetchCompatibility = async (subject: string): Promise<string> =>
    (await registry.getConfig(subject, { defaultToGlobal: true }))?.compatibilityLevel ?? 'BACKWARD'
  const fetchVersions = (subject: string): Promise<number[]> =>
    registry.listVersions(subject).catch((error: unknown) => {
      if (error instanceof RegistryError && error.status === 404) return []
      throw error
    })

  add('subjects', async ({ session }) => {
    const subjects = await registry.listSubjects()
    const readable = await session.rights.subjectsWith('read', subjects)
    return subjects.filter((subject) => readable.has(subject))
  })
  add('subject', async (call) => {
    const subject = await authorize('read', call)
    const [versions, compatibility] = await Promise.all([
      registry.listVersions(subject),
      fetchCompatibility(subject),
    ])
    return { versions, compatibility }
  })
  add('subject/version', async (call) =>
    registry.getVersion(await authorize('read', call), call.input.version),
  )
  add('subject/check', async (call) => {
    const { subject: _, ...schema } = call.input
    return await registry.checkCompatibility(await authorize('read', call), schema)
  })

  add('subject/register', async (call) => {
    const { subject: _, seen, ...schema } = call.input
    const subject = await authorize('write', call)
    return await editIfUnchanged({
      object: `Subject ${subject}`,
      seen,
      read: async () => (await fetchVersions(subject)).at(-1) ?? null,
      async write() {
        // The registry responds in the same way if the subject already has the schema.
        const before = await fetchVersions(subject)
        const { id } = await registry.register(subject, schema)
        const { version } = await registry.lookUp(subject, schema)
        return { id, version, isNew: !before.includes(version) }
      },
    })
  })
  add('subject/set-compatibility', async (call) => {
    const compatibilityLevel = call.input.compatibility as (typeof COMPATIBILITY_LEVELS)[number]
    const subject = await authorize('write', call)
    await editIfUnchanged({
      object: `The compatibility of ${subject}`,
      seen: call.input.seen,
      read: () => fetchCompatibility(subject),
      write: () => registry.setConfig({ compatibilityLevel }, subject),
    })
  })
  add('subject/delete', async (call) => {
    await registry.deleteSubject(await authorize('write', call))
  })
}
