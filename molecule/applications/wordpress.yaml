protocol: http
title: WordPress
application:
  summary: Posts, pages, comments, categories, tags and users of a WordPress site.
  search_terms: [blog, cms, website, content]
  maturity: real
  tested_with: WordPress 6.1
  setup:
    - Under Settings, Permalinks, choose any structure except Plain.
    - Under Users, open the user that Molecule should act as, and add an application password. WordPress offers these only over HTTPS.
  notes:
    - Write `title`, `content` and `excerpt` as strings. Read them as `title.raw` for the stored text, or as `title.rendered` for HTML.
    - WordPress ignores null in most fields, so the profile writes an empty string, an empty list or 0 instead, and reads those as null. For other fields, write the empty value yourself.
    - Use `date_gmt` and `modified_gmt`, which the profile outputs in UTC with a `Z`. The fields `date` and `modified` hold the site's local time without an offset.
    - A date cannot be cleared. If `date` or `date_gmt` is null, a new post, page or comment gets the current time. An update keeps the stored date and then fails, so leave the field out.
    - "WordPress schedules a post or page that has `status: publish` and a future date, and stores its status as `future`."
    - WordPress stores the names of categories, tags, users and comment authors as HTML, such as `R&amp;D`. Steps and syncs convert them, so you write, find and read `R&D`. Titles, contents and descriptions can hold markup, and are not converted.
    - "Most filters by ID, slug or status take a list, as in `categories: [2, 3]`, which selects the posts in either category."
    - Categories with different parents can have the same name.
    - "WordPress rewrites a slug, so `Item 1 Größe` is stored as `item-1-grose`, and a slug that is taken gets a suffix such as `-2`. The step then fails, unless it has `check_values: false`, and a `find` by the original value finds nothing. To find or match records by slug, use unique slugs that have only `a` to `z`, digits and single hyphens, such as `item-${id}`. Otherwise store the record's `id` in your source, and use `get`."
    - A post in the trash counts as missing, so an update fails. To restore it, set its `status` with `http.request`.
    - A new post or page is a draft unless you set `status` to `publish`.
    - Lists include drafts, private posts and comments that await approval. They leave out the trash and spam.
    - Deleting moves a post, page or comment to the trash, and removes a category or tag for good. Users cannot be deleted.
    - The user needs the role Editor, or Administrator for the record type `users`.
    - Media uploads are not included.
  sources:
    paging: https://developer.wordpress.org/rest-api/using-the-rest-api/pagination/
    sign-in, records and filters: https://packages.debian.org/bookworm/wordpress
connection:
  ask:
    address: {title: Site address, description: The address of the site's home page., example: "https://blog.example.com"}
    user: {title: User name, description: The user who owns the application password., example: editor}
  credentials:
    password: {title: Application password, description: "An application password of that user, not the one for signing in."}
  options:
    auth: {type: basic, user: "{user}"}
    # This context returns the stored texts, and makes WordPress refuse an anonymous request.
    query: {context: edit}
    test: /users/me
    # WordPress reports a wrong password as a forbidden parameter or a missing record.
    confirm_login: errors
  environment: {base_url: "{address}/wp-json/wp/v2", credential: "{password}"}
defaults:
  check_id: false
  filters: []
  list_styles: {include: comma, exclude: comma, slug: comma}
  by: offset
  delete: true
records:
  posts:
    title: Posts
    list: /posts?status=any&per_page=100&orderby=id&order=asc
    changes: /posts?status=any&per_page=100&orderby=id&order=asc&modified_after=${since}
    item: /posts/${id}
    find: {fields: [slug], query: {slug: "${match.slug}"}}
    filters: [search, slug, include, exclude, author, after, before, modified_after, modified_before, categories, tags, sticky,
      author_exclude, categories_exclude, tags_exclude, tax_relation]
    list_styles: {status: comma, author: comma, author_exclude: comma, categories: comma, categories_exclude: comma, tags: comma, tags_exclude: comma}
    get: {missing_if: "body.status = 'trash'"}
    # A null date would move the date to the current time.
    update:
      body: >-
        ${$merge([{}, $sift(values, function($value, $name) { $value != null or $not($name in ["date", "date_gmt"]) })])}
    read_as: {title: title.raw, content: content.raw, excerpt: excerpt.raw, status: false}
    fields:
      id: {type: integer, read_only: true}
      title: {type: any, empty: ""}
      content: {type: any, empty: ""}
      excerpt: {type: any, empty: ""}
      featured_media: {type: integer, empty: 0}
      slug: string
      status: string
      author: {type: integer, description: An ID from `users`.}
      categories: {type: array, empty: []}
      tags: {type: array, empty: []}
      link: {type: string, read_only: true}
      date_gmt: {type: timestamptz, utc_as: iso}
      modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  pages:
    title: Pages
    list: /pages?status=any&per_page=100&orderby=id&order=asc
    changes: /pages?status=any&per_page=100&orderby=id&order=asc&modified_after=${since}
    item: /pages/${id}
    find: {fields: [slug], query: {slug: "${match.slug}"}}
    filters: [search, slug, include, exclude, author, after, before, modified_after, modified_before, parent, menu_order,
      author_exclude, parent_exclude]
    list_styles: {status: comma, author: comma, author_exclude: comma, parent: comma, parent_exclude: comma}
    get: {missing_if: "body.status = 'trash'"}
    # A null date would move the date to the current time.
    update:
      body: >-
        ${$merge([{}, $sift(values, function($value, $name) { $value != null or $not($name in ["date", "date_gmt"]) })])}
    read_as: {title: title.raw, content: content.raw, excerpt: excerpt.raw, status: false}
    fields:
      id: {type: integer, read_only: true}
      title: {type: any, empty: ""}
      content: {type: any, empty: ""}
      excerpt: {type: any, empty: ""}
      featured_media: {type: integer, empty: 0}
      slug: string
      status: string
      author: {type: integer, description: An ID from `users`.}
      parent: {type: integer, empty: 0}
      menu_order: integer
      link: {type: string, read_only: true}
      date_gmt: {type: timestamptz, utc_as: iso}
      modified_gmt: {type: timestamptz, utc_as: iso, read_only: true}
  comments:
    title: Comments
    list: /comments?status=all&per_page=100&orderby=id&order=asc
    item: /comments/${id}
    filters: [search, include, exclude, post, parent, author, author_email, after, before, author_exclude, parent_exclude, type]
    list_styles: {post: comma, author: comma, author_exclude: comma, parent: comma, parent_exclude: comma}
    get: {missing_if: "body.status in ['trash', 'spam']"}
    # The status `approve` reads back as `approved`.
    read_as: {content: content.raw, status: false}
    fields:
      id: {type: integer, read_only: true}
      post: {type: integer, required: true, description: An ID from `posts` or `pages`.}
      content: {type: any, empty: ""}
      parent: {type: integer, empty: 0}
      status: string
      author_name: {type: string, empty: "", html: true}
      author_email: {type: string, empty: ""}
      date_gmt: {type: timestamptz, utc_as: iso}
  categories:
    title: Categories
    list: /categories?per_page=100&orderby=id
    item: /categories/${id}
    # `search` finds a part of the stored name, so it gets the part that cannot have been escaped.
    find:
      fields: [slug, name]
      query:
        slug: ${match.slug ?? null}
        search: >-
          ${$exists(match.name) ? $split($string(match.name), /[&<>"']/)[0] : null}
    filters: [search, slug, include, exclude, post, hide_empty, parent]
    delete: /categories/${id}?force=true
    # WordPress ignores an offset in a list of categories.
    by: link
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, required: true, html: true}
      slug: string
      description: {type: string, empty: ""}
      parent: {type: integer, empty: 0}
      count: {type: integer, read_only: true}
  tags:
    title: Tags
    list: /tags?per_page=100&orderby=id
    item: /tags/${id}
    find:
      fields: [slug, name]
      query:
        slug: ${match.slug ?? null}
        search: >-
          ${$exists(match.name) ? $split($string(match.name), /[&<>"']/)[0] : null}
    filters: [search, slug, include, exclude, post, hide_empty]
    delete: /tags/${id}?force=true
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, required: true, html: true}
      slug: string
      description: {type: string, empty: ""}
      count: {type: integer, read_only: true}
  users:
    title: Users
    list: /users?per_page=100&orderby=id
    item: /users/${id}
    find: {fields: [email], query: {search: "${match.email}"}}
    filters: [search, slug, include, exclude, roles, capabilities, who, has_published_posts]
    list_styles: {roles: comma}
    delete: false
    fields:
      id: {type: integer, read_only: true}
      username: {type: string, required: true}
      email: {type: string, required: true}
      name: {type: string, html: true}
      first_name: {type: string, empty: "", html: true}
      last_name: {type: string, empty: "", html: true}
      roles: array
      password: {type: string, write_only: true}
      registered_date: {type: timestamptz, read_only: true}
