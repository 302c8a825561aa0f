/** Subjects and their schemas. */
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { COMPATIBILITY_LEVELS } from '../api/constants.ts'
import { allows, clusterRights } from './rights.ts'
import type { Call, Router } from './router.ts'

/** The registry has no ACLs, and sees only the console. So the user's rights in Kafka decide who may change a subject. */
async function changeableSubject({
  session: { user, cluster },
  input: { subject },
}: Call<{ readonly subject: string }>): Promise<string> {
  if (user === null) return subject
  if (allows(await clusterRights(cluster), 'ALTER')) return subject

  const [, name] = /^([\w.-]+)-(?:key|value)$/.exec(subject) ?? []
  if (name !== undefined) {
    const request = {
      topics: [{ name }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
    }
    const { topics } = await cluster.retrying(() => cluster.request(null, metadata, request))
    if (allows(topics[0]?.topicAuthorizedOperations, 'WRITE')) return subject
  }

  const needed = name === undefined ? '' : `WRITE on the existing topic ${name}, or `
  throw new HttpError(403, `To change the subject ${subject}, you need ${needed}ALTER on the cluster.`)
}

export function addSchemaRoutes(router: Router, registry: RegistryClient): void {
  router.add('subjects', () => registry.listSubjects())
  router.add('subject', async ({ input: { subject } }) => {
    const [versions, config] = await Promise.all([
      registry.listVersions(subject),
      registry.getConfig(subject, { defaultToGlobal: true }),
    ])
    return { versions, compatibility: config?.compatibilityLevel ?? 'BACKWARD' }
  })
  router.add('subject/version', ({ input }) => registry.getVersion(input.subject, input.version))
  router.add('subject/check', ({ input: { subject, ...schema } }) =>
    registry.checkCompatibility(subject, schema),
  )

  router.add('subject/register', async (call) => {
    const { subject: _, ...schema } = call.input
    const { id } = await registry.register(await changeableSubject(call), schema)
    return { id }
  })
  router.add('subject/set-compatibility', async (call) => {
    const compatibilityLevel = call.input.compatibility as (typeof COMPATIBILITY_LEVELS)[number]
    await registry.setConfig({ compatibilityLevel }, await changeableSubject(call))
  })
  router.add('subject/delete', async (call) => {
    await registry.deleteSubject(await changeableSubject(call))
  })
}
