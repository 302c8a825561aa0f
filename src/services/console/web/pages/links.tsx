/** Links to the pages of objects. */
import { Link } from 'wouter'
import { visible } from '../lib/format.ts'
import { pathOf } from '../lib/location.ts'

export function NameLink({
  page,
  name,
}: {
  readonly page: 'topics' | 'groups' | 'schemas' | 'connectors' | 'plugins'
  readonly name: string
}) {
  return <Link href={pathOf(page, name)}>{visible(name) || '(empty name)'}</Link>
}
