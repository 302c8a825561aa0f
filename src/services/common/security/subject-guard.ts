/** Checks a caller's rights on schemas for a service that calls the registry with its own login, as the registry itself would. */
import type { Clock } from '../../../runtime/clock.ts'
import { AsyncCache } from '../../../serde/registry/async-cache.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { forbidden, Rights, type SubjectAccess } from './rights.ts'

const CACHE_SIZE = 1_000
/** As long as the client keeps a subject's latest version. */
const ALIAS_CACHE_MS = 60_000

export class SubjectGuard {
  readonly #registry: RegistryClient
  readonly #aliases: AsyncCache<string | undefined>
  /** They do not expire, so that a known id stays usable while the registry is down. */
  readonly #subjectsById: AsyncCache<string[]>

  constructor(registry: RegistryClient, clock: Clock) {
    this.#registry = registry
    this.#aliases = new AsyncCache(clock, CACHE_SIZE, ALIAS_CACHE_MS)
    this.#subjectsById = new AsyncCache(clock, CACHE_SIZE)
  }

  /** An alias also needs the right on its target. */
  async requireOnSubject(rights: Rights, access: SubjectAccess, subject: string): Promise<void> {
    if (rights === Rights.UNRESTRICTED) return
    await rights.requireOnSubjects(access, [subject])
    const target = await this.#aliases.get(
      subject,
      async () => (await this.#registry.getConfig(subject))?.alias,
    )
    if (target) await rights.requireOnSubjects(access, [target])
  }

  /** The caller must be able to read one of the id's subjects. `subject` selects the context. */
  async requireOnId(rights: Rights, id: number, subject?: string): Promise<void> {
    if (rights === Rights.UNRESTRICTED) return
    const fetchSubjects = async (): Promise<string[]> =>
      (await this.#registry.versionsOfId(id, { subject, deleted: true })).map((version) => version.subject)
    const mayRead = async (subjects: string[]): Promise<boolean> =>
      (await rights.subjectsWith('read', subjects)).size > 0

    if (await mayRead(await this.#subjectsById.get(`${id} ${subject ?? ''}`, fetchSubjects))) return
    // The id may have been registered under another subject since.
    if (!(await mayRead(await fetchSubjects())))
      throw forbidden(`read schema ${id}`, 'READ or WRITE on a topic that uses it')
    this.#subjectsById.clear()
  }
}
