<?php
// Installs or serves Debian's WordPress, with its files in the current folder and no configuration
// under /etc. The environment has CODE, DATABASE, PASSWORD and SITE.

define('ABSPATH', getenv('CODE') . '/');
define('WP_CONTENT_DIR', getcwd());
define('DB_HOST', getenv('DATABASE'));
define('DB_NAME', 'shop');
define('DB_USER', 'tester');
define('DB_PASSWORD', getenv('PASSWORD'));
define('DB_CHARSET', 'utf8mb4');
define('WP_HOME', getenv('SITE'));
define('WP_SITEURL', getenv('SITE'));
define('WP_ENVIRONMENT_TYPE', 'local');  // Application passwords otherwise need HTTPS.
define('DISABLE_WP_CRON', true);
define('AUTOMATIC_UPDATER_DISABLED', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
if (PHP_SAPI === 'cli') {
    define('WP_INSTALLING', true);
}
$table_prefix = 'wp_';

require ABSPATH . 'wp-includes/plugin.php';
add_filter('pre_http_request', fn () => new WP_Error('blocked', 'Tests send no requests.'));
add_filter('pre_wp_mail', fn () => false);
require ABSPATH . 'wp-settings.php';

if (PHP_SAPI === 'cli') {
    require ABSPATH . 'wp-admin/includes/upgrade.php';
    $user = wp_install('Test', 'editor', 'editor@example.com', false)['user_id'];
    $wp_rewrite->set_permalink_structure('/%postname%/');
    flush_rewrite_rules(false);
    update_option('comments_notify', 0);
    update_option('moderation_notify', 0);
    wp_delete_post(1, true);  // The example post and its comment
    echo WP_Application_Passwords::create_new_application_password($user, ['name' => 'sync'])[0];
} else {
    $_SERVER['PHP_SELF'] = '/index.php';
    unset($_SERVER['PATH_INFO']);
    wp();
}
