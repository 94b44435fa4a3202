// build.js bundles agent/tools/page/browser/ into these constants.
declare const NODEQOS_PAGE_HTML: string;
declare const NODEQOS_PAGE_JS: string;
declare const NODEQOS_PAGE_CSS: string;

/** The page's static file at a path. */
export function asset(path: string): { readonly type: string; readonly text: string } | undefined {
  switch (path) {
    case '/':
      return { type: 'text/html', text: NODEQOS_PAGE_HTML };
    case '/page.js':
      return { type: 'text/javascript', text: NODEQOS_PAGE_JS };
    case '/page.css':
      return { type: 'text/css', text: NODEQOS_PAGE_CSS };
    default:
      return undefined;
  }
}
