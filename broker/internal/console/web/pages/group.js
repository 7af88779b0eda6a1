// One group: its offsets, members and configs.

import { api } from '../lib/api.js'
import { duration, integer, partitions } from '../lib/format.js'
import { configList } from '../ui/configs.js'
import { ask, dangerButton } from '../ui/dialog.js'
import { OFFSET_INPUT, TIME_INPUT, optionalNumber } from '../ui/form.js'
import { list, numeric } from '../ui/table.js'
import { backLink, button, currentTab, emptyState, link, offsetLink, pageHeader, stateBadge, stats, tabs } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */
/** @import { Group } from '../types.js' */

const TABS = { offsets: 'Offsets', members: 'Members', configs: 'Configs' }

/** @param {Page} page */
export default function (page) {
  const { name = '' } = page.params
  const tab = currentTab(page, TABS)
  const query = { group: name }
  const resource = /** @type {const} */ ({ kind: 'group', name })
  return page.show({
    load: async () => ({
      group: await api('GET /console/group', { query }),
      configs: tab === 'configs' && await api('GET /console/configs', { query: resource }),
    }),
    header: (loaded) => pageHeader(name, backLink('/groups', 'Groups'), loaded && [
      dangerButton(page, 'Delete group', `Delete ${name}?`, 'Its offsets are deleted too. The group must have no members.',
        () => api('DELETE /console/group', { query }).then(() => location.assign('#/groups'))),
      page.settings.controls && loaded.group.members.length > 0 && button('Rebalance', () => ask(page, {
        title: `Force ${name} to rebalance?`,
        verb: 'Rebalance',
        submit: () => api('POST /rebalance', { body: query }).then(() => 'Rebalance started.'),
      })),
      page.writable && loaded.group.offsets.length > 0 && button('Reset offsets', () => reset(page, loaded.group), 'primary'),
    ]),
    body: ({ group, configs }) => [
      stats({
        State: stateBadge(group.state),
        Lag: integer(group.lag),
        Members: group.members.length,
        Type: group.type,
        Assignor: group.assignor || '–',
        Coordinator: `Broker ${group.coordinator}`,
      }),
      tabs(page, TABS),
      tab === 'offsets' && offsetList(page, group),
      tab === 'members' && memberList(page, group),
      configs && configList(page, resource, configs),
    ],
  })
}

/** @param {Page} page @param {Group} group */
function offsetList(page, { offsets, members, type }) {
  const assigned = members.flatMap((m) => m.assignment.map((p) => ({ ...p, client: m.client_id })))
  const owners = Map.groupBy(assigned, (p) => `${p.topic}/${p.partition}`)
  return list(page, offsets, {
    noun: 'partitions',
    empty: emptyState('topic', 'No offsets', 'The group has no assignment and has committed nothing.'),
    columns: [
      { label: 'Topic', value: (o) => o.topic, cell: (o) => link('topic', o.topic) },
      { label: 'Partition', value: (o) => o.partition },
      { label: 'Assigned to', value: (o) => owners.get(`${o.topic}/${o.partition}`)?.map((p) => p.client).join(', ') ?? '' },
      {
        label: type === 'share' ? 'Start offset' : 'Committed',
        classes: 'number',
        cell: (o) => offsetLink(o.topic, o.partition, o.committed),
      },
      numeric('High watermark', (o) => o.end),
      numeric('Lag', (o) => o.lag),
      numeric('Behind by', (o) => o.age_ms, (ms) => ms < 0 ? '–' : duration(ms)),
    ],
  })
}

/** @param {Page} page @param {Group} group */
const memberList = (page, { members }) => list(page, members, {
  noun: 'members',
  empty: emptyState('group', 'No members', 'No consumer is running in this group.'),
  columns: [
    { label: 'Client ID', value: (m) => m.client_id },
    { label: 'Host', value: (m) => m.host.replace(/^\//, '') },
    { label: 'Member ID', value: (m) => m.id, classes: 'mono' },
    { label: 'Assignment', value: (m) => partitions(m.assignment), classes: 'wrap' },
  ],
})

/** @param {Page} page @param {Group} group */
const reset = (page, { name, offsets }) => ask(page, {
  title: `Reset the offsets of ${name}`,
  text: 'Consumers will skip or repeat records. The group must have no members.',
  verb: 'Reset',
  danger: true,
  fields: ({ to }) => [
    { name: 'topic', label: 'Topic', options: [...new Set(offsets.map((o) => o.topic))], required: true, half: true },
    { name: 'partition', label: 'Partition', type: 'number', min: 0, placeholder: 'All', half: true },
    { name: 'to', label: 'Position', options: { oldest: 'Oldest', newest: 'Newest', offset: 'Offset', time: 'Time' }, half: true },
    to === 'offset' && { name: 'at', ...OFFSET_INPUT, required: true, half: true },
    to === 'time' && { name: 'at', ...TIME_INPUT, required: true, half: true },
  ],
  submit: ({ topic, partition, to, at }) => api('PUT /console/group/offsets', {
    query: { group: name },
    body: { topic, to, partition: optionalNumber(partition), at: to === 'time' ? String(Date.parse(at)) : at?.trim() },
  }).then(() => `Reset the offsets in ${topic}.`),
})
