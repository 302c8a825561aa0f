/** `sluice export`: prints the cluster file that `sluice apply` would find nothing to change for. */
import { Document, isScalar, visit } from 'yaml'
import { ClientError } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import { escapeControls, jsonText } from '../output.ts'
import { BROKER_SECTION_NAMES, type Exporting, SECTION_NAMES, type SectionName } from './section.ts'
import { sections } from './sections.ts'

function yamlText(content: object): string {
  const document = new Document(content)
  visit(document, {
    Seq(_, list) {
      list.flow = list.items.every(isScalar)
    },
    Scalar(_, scalar) {
      // Only in double quotes does an escape stand for its character.
      if (typeof scalar.value === 'string' && escapeControls(scalar.value) !== scalar.value)
        scalar.type = 'QUOTE_DOUBLE'
    },
  })
  const text = document.toString({ lineWidth: 0, flowCollectionPadding: false, doubleQuotedAsJSON: true })
  // The end marker tells --prune that the file is complete.
  return `${text.replace(/[^\n]+/g, escapeControls)}...\n`
}

/** Prints nothing unless every section was read, because --prune would take a partial file at its word. */
export async function exportCluster(
  exporting: Exporting,
  cluster: Cluster,
  chosen: readonly SectionName[],
): Promise<void> {
  const { terminal, flags } = exporting
  const names =
    chosen.length === 0 ? BROKER_SECTION_NAMES : SECTION_NAMES.filter((name) => chosen.includes(name))
  const content: Partial<Record<SectionName, object[]>> = {}
  for (const name of names) {
    try {
      content[name] = await sections[name].export(cluster, exporting)
    } catch (error) {
      const hasNoAuthorizer = error instanceof ClientError && error.code === 'SECURITY_DISABLED'
      if (!hasNoAuthorizer || chosen.includes(name)) throw error
    }
  }

  await terminal.write(flags.output === 'json' ? `${jsonText(content, 'json')}\n` : yamlText(content))
}
