// The library's published types would bring those of Node.js into the browser's code.
declare module 'papaparse/papaparse.min.js' {
  const Papa: {
    parse(
      text: string,
      options: { delimiter: string; newline: string; preview?: number },
    ): { data: string[][]; errors: { row?: number }[] };
  };
  export default Papa;
}
