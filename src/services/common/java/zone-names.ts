/** What Java calls time zones. The runtime has nearly the same long names, but in English it abbreviates only those of America. */
import { TimeError, type TimeZone, timeZone } from './time-zone.ts'

/** By the runtime's name, without "Time". The last word is the abbreviation. */
const ABBREVIATIONS = new Map(
  `Coordinated Universal UTC, Greenwich Mean GMT, British Summer BST, Irish Standard IST, Moscow Standard MSK,
  Western European Standard WET, Western European Summer WEST, Central European Standard CET, Central European Summer CEST,
  Eastern European Standard EET, Eastern European Summer EEST, Türkiye Standard TRT, Azores Standard AZOT, Azores Summer AZOST,
  West Africa WAT, West Africa Standard WAT, Central Africa CAT, East Africa EAT, South Africa Standard SAST, Mauritius Standard MUT,
  Hawaii-Aleutian Standard HST, Alaska Standard AKST, Alaska Daylight AKDT, Pacific Standard PST, Pacific Daylight PDT,
  Mountain Standard MST, Mountain Daylight MDT, Central Standard CST, Central Daylight CDT, Eastern Standard EST, Eastern Daylight EDT,
  Atlantic Standard AST, Atlantic Daylight ADT, Newfoundland Standard NST, Newfoundland Daylight NDT, Cuba Standard CST,
  Cuba Daylight CDT, Mexican Pacific Standard MST, Brasilia Standard BRT, Brasilia Summer BRST, Amazon Standard AMT,
  Argentina Standard ART, Bolivia BOT, Chile Standard CLT, Chile Summer CLST, Colombia Standard COT, Ecuador ECT, Peru Standard PET,
  Paraguay Standard PYT, Uruguay Standard UYT, Venezuela VET, Arabian Standard AST, Gulf Standard GST, Iran Standard IRST,
  Israel Standard IST, Israel Daylight IDT, Armenia Standard AMT, Azerbaijan Standard AZT, Georgia Standard GET, Afghanistan AFT,
  Uzbekistan Standard UZT, Yekaterinburg Standard YEKT, Vladivostok Standard VLAT, Pakistan Standard PKT, India Standard IST, Nepal NPT,
  Bangladesh Standard BDT, Myanmar MMT, Indochina ICT, Malaysia MYT, Singapore Standard SGT, Western Indonesia WIB,
  Central Indonesia WITA, Eastern Indonesia WIT, Philippine Standard PST, China Standard CST, Hong Kong Standard HKT,
  Taiwan Standard CST, Taipei Standard CST, Japan Standard JST, Korean Standard KST, Australian Western Standard AWST,
  Australian Central Standard ACST, Australian Central Daylight ACDT, Australian Eastern Standard AEST,
  Australian Eastern Daylight AEDT, New Zealand Standard NZST, New Zealand Daylight NZDT, Fiji Standard FJT, Papua New Guinea PGT`
    .split(/,\s+/)
    .map((entry) => [entry.replace(/\w+$/, 'Time'), entry.replace(/^.* /, '')]),
)

const RENAMED = new Map([
  ['West Africa Time', 'West Africa Standard Time'],
  ['Taiwan Standard Time', 'Taipei Standard Time'],
  ['Türkiye Standard Time', 'Turkey Time'],
])

/** Java has other names for these than for their neighbours. */
const OWN_NAMES = {
  short: /^(MET|Africa\/Windhoek|America\/(Adak|Atka)|US\/Aleutian)$/,
  long: /^([CEMW]ET|Africa\/Windhoek|America\/Santa_Isabel|Antarctica\/Casey|Asia\/Famagusta|Europe\/Volgograd)$/,
}

const OFFSET_MS_MAX = 18 * 3_600_000
const SEASONS_MS = [Date.UTC(2026, 0, 15), Date.UTC(2026, 6, 15)]
const presentNames = new WeakMap<TimeZone, string[]>()

const withoutSeason = (name: string): string => name.replace(/ (Standard|Daylight|Summer)/, '')

/** Java calls a region by its present names, even at a time when it belonged to another zone. */
function isPresentName(zone: TimeZone, name: string): boolean {
  const names = presentNames.get(zone) ?? SEASONS_MS.map((ms) => withoutSeason(zone.nameAt(ms)))
  presentNames.set(zone, names)
  return names.includes(withoutSeason(name))
}

/** Such as `CEST`. Throws a `TimeError` where Java's name is not known. */
export function javaZoneName(zone: TimeZone, epochMs: number, style: 'short' | 'long'): string {
  const name = /^(Etc\/)?(GMT([+-]?0)?|Greenwich)$/.test(zone.id)
    ? 'Greenwich Mean Time'
    : zone.nameAt(epochMs)
  if (name === zone.id) return name

  const abbreviation = ABBREVIATIONS.get(name)
  const isKnown = !OWN_NAMES[style].test(zone.id) && (abbreviation === 'GMT' || isPresentName(zone, name))
  if (abbreviation === undefined || !isKnown)
    throw new TimeError(
      `Java's name for ${zone.id} is not known for this time. Use VV for its id, or XXX for its offset.`,
    )
  return style === 'short' ? abbreviation : (RENAMED.get(name) ?? name)
}

/** Like `timeZone`, without the runtime's abbreviations, which are not Java's: it takes BST for Bangladesh. */
export function javaZone(id: string): TimeZone {
  if (/^(ACT|AET|AGT|ART|AST|BET|BST|CAT|CNT|CTT|EAT|ECT|IET|IST|MIT|NET|NST|PLT|PNT|PRT|SST|VST)$/i.test(id))
    throw new TimeError(
      `The time zone ${id} is ambiguous. Use a region, such as Europe/London, or an offset.`,
    )

  const zone = timeZone(id)
  if (/[+-]/.test(id) && Math.abs(zone.offsetMsAt(0)) > OFFSET_MS_MAX)
    throw new TimeError(`The offset ${zone.id} is more than 18 hours`)
  return zone
}
