/** The apiVersion of all nodeqos documents. */
export const API_VERSION = 'nodeqos.dev/v1alpha1';
