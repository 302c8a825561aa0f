/** Merges the documents of all files into one list of entries for each section. */
import type { ClusterFile } from './cluster-file.ts'
import type { FileValue } from './file-value.ts'
import { type ApplyFlags, type Contribution, SECTION_NAMES, type SectionName } from './section.ts'
import { isKubernetesResource, StrimziReader } from './strimzi.ts'

export interface Declaration {
  readonly entries: FileValue
  /** The users for whom the entries are complete. Null if they are complete for the cluster. */
  readonly users: ReadonlySet<string> | null
}

/** These sections may also be maps, whose keys stand for this field. */
const NAME_KEYS: Partial<Record<SectionName, string>> = {
  topics: 'name',
  users: 'name',
  schemas: 'subject',
  connectors: 'name',
}

function entriesOf(section: FileValue, nameKey: string | undefined): FileValue[] {
  // A template prints {} for a value that is not set, which must not mean "delete all".
  if (nameKey === undefined || !section.isMap || section.pairs().length === 0)
    return section.each((entry) => entry)

  return section.pairs().map(([name, entry]) => {
    if (entry.isText && !entry.text().includes(':'))
      entry.fail('start each entry of a list with "- ", or indent its keys below its name')
    const fields = Object.fromEntries(entry.isEmpty ? [] : entry.pairs())
    if ((fields[nameKey]?.text() ?? name) !== name)
      entry.fail(`${name} has another ${nameKey} inside; remove one`)
    return entry.withFields({ ...fields, [nameKey]: name })
  })
}

function readDocument(root: FileValue): Contribution[] {
  const fields = root.fields(SECTION_NAMES)
  if (Object.keys(fields).length === 0) root.fail(`the file needs one of ${SECTION_NAMES.join(', ')}`)

  return SECTION_NAMES.flatMap((section) => {
    const source = fields[section]
    return source === undefined ? [] : [{ section, source, entries: entriesOf(source, NAME_KEYS[section]) }]
  })
}

/** In the order of execution. A section that no document has is absent. */
export function readDeclarations(
  files: readonly ClusterFile[],
  flags: ApplyFlags,
  onWarning: (message: string) => void,
): Map<SectionName, Declaration> {
  const strimzi = new StrimziReader(flags.secretsDir)
  const contributions = files.flatMap(({ roots, hasExplicitEnd }) => {
    const found = roots.flatMap(
      (root) =>
        root.attempt(() => (isKubernetesResource(root) ? strimzi.read(root) : readDocument(root))) ?? [],
    )
    if (flags.prune && !hasExplicitEnd)
      roots
        .at(-1)
        ?.report(
          '--prune needs to know that the file is complete; if it is, end it with a line of three dots: ...',
        )
    return found
  })

  const declarations = new Map<SectionName, Declaration>()
  for (const name of SECTION_NAMES) {
    const parts = contributions.filter(({ section }) => section === name)
    const entries = parts[0]?.source.withItems(parts.flatMap((part) => part.entries))
    const users = parts.flatMap(({ user }) => user ?? [])
    if (entries !== undefined)
      declarations.set(name, { entries, users: users.length === parts.length ? new Set(users) : null })
  }

  // In Strimzi, removing the block revokes the user's rights.
  const prunesAllAcls = declarations.get('acls')?.users === null
  if (flags.prune && !prunesAllAcls)
    for (const user of strimzi.usersWithoutAuthorization)
      onWarning(
        `KafkaUser ${user} has no authorization, so its ACLs are kept; to delete them, write "authorization: { type: simple, acls: [] }"`,
      )
  return declarations
}
