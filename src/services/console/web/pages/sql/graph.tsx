/** Draws which queries read and write which streams and tables. Data flows downwards. */
import { Link } from 'wouter'
import type { SqlOverview } from '../../../api/sql.ts'
import { visible } from '../../lib/format.ts'

const [WIDTH, HEIGHT, GAP] = [220, 52, 32]

interface GraphNode {
  readonly id: string
  readonly name: string
  readonly detail: string
  readonly inputs: readonly string[]
  readonly path?: string
}

export const queryPath = (id: string): string => `/sql/queries/${encodeURIComponent(id)}`

function nodesOf({ sources, queries }: SqlOverview): GraphNode[] {
  return [
    ...sources.map(({ name, type, topic }) => ({
      id: `source ${name}`,
      name,
      detail: `${type.toLowerCase()} on ${topic}`,
      inputs: queries.filter(({ sinks }) => sinks.includes(name)).map(({ id }) => `query ${id}`),
    })),
    ...queries
      .filter(({ queryType }) => queryType === 'PERSISTENT')
      .map(({ id, state, sources: reads = [] }) => ({
        id: `query ${id}`,
        name: id,
        detail: state,
        inputs: [...new Set(reads)].map((name) => `source ${name}`),
        path: queryPath(id),
      })),
  ]
}

/** Each node is one level below its lowest input. */
function placesOf(nodes: readonly GraphNode[]): Map<string, { x: number; y: number }> {
  const inputsById = new Map(nodes.map(({ id, inputs }) => [id, inputs]))
  const levels = new Map<string, number>()
  const levelOf = (id: string): number => {
    if (!levels.has(id)) {
      // INSERT INTO can close a cycle, which ends here.
      levels.set(id, 0)
      levels.set(id, 1 + Math.max(-1, ...(inputsById.get(id) ?? []).map(levelOf)))
    }
    return levels.get(id) as number
  }
  const places = new Map<string, { x: number; y: number }>()
  const parentX = ({ inputs }: GraphNode): number => places.get(inputs[0] ?? '')?.x ?? 0
  const deepest = Math.max(...nodes.map(({ id }) => levelOf(id)))
  for (let level = 0; level <= deepest; level++) {
    let freeX = GAP
    for (const node of nodes
      .filter(({ id }) => levelOf(id) === level)
      .sort((a, b) => parentX(a) - parentX(b))) {
      const x = Math.max(freeX, parentX(node))
      places.set(node.id, { x, y: GAP + level * (HEIGHT + GAP) })
      freeX = x + WIDTH + GAP
    }
  }
  return places
}

export function Graph({ overview }: { readonly overview: SqlOverview }) {
  const nodes = nodesOf(overview)
  const places = placesOf(nodes)
  const placeOf = (id: string) => places.get(id) ?? { x: 0, y: 0 }
  const width = Math.max(...[...places.values()].map(({ x }) => x)) + WIDTH + GAP
  const height = Math.max(...[...places.values()].map(({ y }) => y)) + HEIGHT + GAP
  const arrow = (fromId: string, toId: string): string => {
    const [from, to] = [placeOf(fromId), placeOf(toId)]
    const [x1, y1, x2] = [from.x + WIDTH / 2, from.y + HEIGHT, to.x + WIDTH / 2]
    return `M${x1} ${y1}C${x1} ${y1 + GAP / 2} ${x2} ${to.y - GAP} ${x2} ${to.y}m-4 -6l4 6l4 -6`
  }
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <div className="sql-graph" tabIndex={0}>
      <svg width={width} height={height} aria-hidden="true">
        {nodes.flatMap(({ id, inputs }) =>
          inputs.map((input) => <path key={`${input} ${id}`} d={arrow(input, id)} />),
        )}
      </svg>
      <ul aria-label="Graph">
        {nodes.map(({ id, name, detail, inputs, path }) => (
          <li
            key={id}
            data-state={path && detail}
            style={{ left: placeOf(id).x, top: placeOf(id).y, width: WIDTH, height: HEIGHT }}
          >
            <strong title={visible(name)}>
              {path ? <Link href={path}>{visible(name)}</Link> : visible(name)}
            </strong>
            <small>{visible(detail)}</small>
            {inputs.length > 0 && <span className="hidden-label">from {visible(inputs.join(', '))}</span>}
          </li>
        ))}
      </ul>
    </div>
  )
}
