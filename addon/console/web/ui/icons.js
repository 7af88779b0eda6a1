// Line icons on a 24-unit grid.

import { svg } from '../lib/dom.js'

const PATHS = {
  alert: 'M12 4 2.5 20h19zM12 10v4m0 3v.1',
  backup: 'M3 5h18v4H3zM5 9v10h14V9m-9 4h4',
  broker: 'M4 4h16v7H4zM4 13h16v7H4zM8 7.5h.1M8 16.5h.1',
  check: 'm5 13 4 4L19 7',
  client: 'M4 5h16v11H4zM9 20h6m-3-4v4',
  close: 'm6 6 12 12M18 6 6 18',
  column: 'M4 5h16v14H4zM10 5v14M15 5v14',
  copy: 'M9 9h11v11H9zM15 9V4H4v11h5',
  download: 'M12 4v11m-4-4 4 4 4-4M5 20h14',
  fault: 'M13 3 5 14h6l-1 7 9-11h-7z',
  filter: 'M4 5h16l-6 8v6l-4-2v-4z',
  group: 'M6 8a3 3 0 1 0 6 0 3 3 0 0 0-6 0M3 20c0-7 12-7 12 0M16 5c3 1 3 5 0 6m2 4c2 1 3 3 3 5',
  info: 'M3 12a9 9 0 1 0 18 0 9 9 0 0 0-18 0m9-1v5m0-8v.1',
  live: 'M3 12h4l3-7 4 14 3-7h4',
  menu: 'M4 7h16M4 12h16M4 17h16',
  play: 'M7 5v14l12-7z',
  plus: 'M12 5v14M5 12h14',
  queue: 'M3 7v10M7 7v10M11 7v10m4-5h6m-3-3 3 3-3 3',
  quota: 'M5 19a9 9 0 1 1 14 0M12 14l4-5',
  schema: 'M9 4c-5 0 0 8-5 8 5 0 0 8 5 8m6-16c5 0 0 8 5 8-5 0 0 8-5 8',
  search: 'M4 10a6 6 0 1 0 12 0 6 6 0 0 0-12 0m11 5 5 5',
  shield: 'm12 3 8 3c0 8-2 12-8 15-6-3-8-7-8-15z',
  theme: 'M20 14A8.5 8.5 0 1 1 10 4c-2 7 3 12 10 10z',
  topic: 'm12 4 9 4-9 4-9-4zM3 12l9 4 9-4M3 16l9 4 9-4',
  trace: 'M4 6h9M8 12h12M6 18h8',
  transaction: 'M4 8h15m-3-4 4 4-4 4M20 16H5m3-4-4 4 4 4',
  user: 'M8 8a4 4 0 1 0 8 0 4 4 0 0 0-8 0M5 21c0-8 14-8 14 0',
}

/** @typedef {keyof typeof PATHS} IconName */

/** @param {IconName} name */
export const icon = (name) =>
  svg('svg', { viewBox: '0 0 24 24', class: 'icon', 'aria-hidden': 'true' }, svg('path', { d: PATHS[name] }))
